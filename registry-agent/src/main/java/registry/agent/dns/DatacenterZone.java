package registry.agent.dns;

/** The part of a domain that belongs to one datacenter. */
record DatacenterZone(String datacenter, String domain) {
    /** Returns {@code DATACENTER.DOMAIN}, the suffix of node and service names. */
    String suffix() {
        return datacenter + "." + domain;
    }

    /** Returns the zone of another datacenter, or this zone if the name is empty. */
    DatacenterZone withDatacenter(String name) {
        return name.isEmpty() ? this : new DatacenterZone(name, domain);
    }
}
