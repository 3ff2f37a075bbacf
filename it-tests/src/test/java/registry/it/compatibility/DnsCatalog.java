package registry.it.compatibility;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import registry.api.json.Json;
import registry.common.net.IpAddresses;
import registry.it.fixture.AgentApi;

/**
 * A generated catalog for {@link DnsComparisonIT}. It has a service for each combination of node address and service
 * address, small services that mix these combinations, and large services. Each service has a prepared query of the
 * same name.
 */
final class DnsCatalog {
    /** The domain of the recursor, which {@link #outside} fills. */
    static final String OUTSIDE_DOMAIN = "example";

    private static final List<String> OUTSIDE_NAMES = List.of(
            "four.service.example",
            "six.service.example",
            "both.service.example",
            "alias.service.example",
            "missing.service.example");

    private static final List<String> INSIDE_NAMES = List.of(
            "four.service.consul",
            "six.service.consul",
            "both.query.consul",
            "pool.service.dc1.consul",
            "mixed.service.consul",
            "vault.service.consul",
            "ping.service.consul",
            "hop1.service.consul",
            "hop2.service.consul",
            "hop3.service.consul",
            "four-node-000.node.consul",
            "six-node-000.node.consul",
            "hop1-node-000.node.consul",
            "missing.service.consul");

    /** The node and service addresses of an instance. Either can be empty. */
    private record Addresses(String node, String service) {}

    record Instance(String node, String nodeAddress, String address, int port, List<String> tags, String status) {
        /** Returns the address that the answer for a name should use. The name has no trailing dot. */
        String addressFor(String name) {
            return address.isEmpty() || address.equals(name) ? nodeAddress : address;
        }
    }

    record Service(String name, List<Instance> instances, Map<String, String> nodeMeta) {
        /** Returns the instances that are not critical and have the tag. An empty tag selects all of them. */
        List<Instance> select(String tag) {
            return instances.stream()
                    .filter(each -> !each.status().equals("critical"))
                    .filter(each -> tag.isEmpty() || each.tags().contains(tag))
                    .toList();
        }
    }

    private final Random random;
    private final List<Service> services = new ArrayList<>();
    private int lastAddress;

    private DnsCatalog(long seed) {
        random = new Random(seed);
    }

    /** Returns the catalog of the recursor. */
    static DnsCatalog outside() {
        var catalog = new DnsCatalog(0);
        catalog.lastAddress = 50_000;
        catalog.addFamilies();
        catalog.add("alias", 1, _ -> new Addresses("four.service.example", ""));
        return catalog;
    }

    static DnsCatalog generate(long seed) {
        var catalog = new DnsCatalog(seed);
        catalog.addInsideNames();
        catalog.addCombinations();
        catalog.addLargeServices();
        return catalog;
    }

    static boolean isHostName(String address) {
        return !address.isEmpty() && !IpAddresses.isIp(address);
    }

    List<Service> services() {
        return services;
    }

    void loadInto(AgentApi agent) throws IOException, InterruptedException {
        for (Service service : services) {
            String name = service.name();
            for (Instance each : service.instances()) {
                Map<String, Object> registration = Map.of(
                        "Node", each.node(),
                        "Address", each.nodeAddress(),
                        // Without this field, the catalog rejects a node that has no address.
                        "SkipNodeUpdate", true,
                        "NodeMeta", service.nodeMeta(),
                        "Service",
                                Map.of(
                                        "Service", name,
                                        "Address", each.address(),
                                        "Port", each.port(),
                                        "Tags", each.tags(),
                                        "Weights", Map.of("Passing", 5, "Warning", 2)),
                        "Check", Map.of("Name", name, "ServiceID", name, "Status", each.status()));
                agent.put("/v1/catalog/register", Json.write(registration));
            }
            agent.send("POST", "/v1/query", "{\"Name\": \"%s\", \"Service\": {\"Service\": \"%1$s\"}}".formatted(name));
        }
    }

    private void addFamilies() {
        add("four", 1, _ -> new Addresses(ipv4(), ""));
        add("six", 1, _ -> new Addresses(ipv6(), ""));
        add("both", 2, i -> new Addresses(i == 0 ? ipv4() : ipv6(), ""));
    }

    private void addInsideNames() {
        addFamilies();
        add("pool", 8, _ -> new Addresses(ipv4(), ""));
        add("mixed", 3, i -> new Addresses(i == 0 ? "both.service.example" : ipv4(), ""));
        add("vault", 3, _ -> new Addresses(ipv4(), "vault.service.consul"));
        add("ping", 1, _ -> new Addresses(ipv4(), "pong.service.consul"));
        add("pong", 1, _ -> new Addresses(ipv4(), "ping.service.consul"));
        add("hop1", 1, _ -> new Addresses("both.service.example", ""));
        add("hop2", 1, _ -> new Addresses(ipv4(), "hop1.service.consul"));
        add("hop3", 1, _ -> new Addresses(ipv4(), "hop2.service.consul"));
    }

    private void addCombinations() {
        for (int node = 0; node < addresses().size(); node++) {
            for (int service = 0; service < addresses("").size(); service++) {
                String name = "single" + services.size();
                var combination =
                        new Addresses(addresses().get(node), addresses(name).get(service));
                add(name, 1, _ -> combination);
            }
        }
        for (String host : INSIDE_NAMES) {
            add("inside" + services.size(), 1, _ -> new Addresses(ipv4(), host));
        }
        for (String host : OUTSIDE_NAMES) {
            add("outside" + services.size(), 1, _ -> new Addresses(ipv4(), host));
        }
        for (int i = 0; i < 30; i++) {
            String name = "small" + i;
            add(name, random.nextInt(2, 6), _ -> new Addresses(pick(addresses()), pick(addresses(name))));
        }
    }

    private void addLargeServices() {
        add("hosts", 150, _ -> new Addresses(ipv4(), ""));
        add("hosts6", random.nextInt(20, 150), _ -> new Addresses(ipv6(), ""));
        add("containers", random.nextInt(20, 150), _ -> new Addresses(ipv4(), ipv4()));
        // The IP addresses keep the A and AAAA answers from being one of many CNAME records.
        add(
                "names",
                random.nextInt(20, 60),
                i -> new Addresses(i == 0 ? ipv4() : ipv6(), i < 2 ? "" : "hosts-node-%03d.node.consul".formatted(i)));
        // Own names are left out, because Consul resolves them for every instance at every step of a chain.
        add(
                "varied",
                30,
                _ -> new Addresses(
                        pick(List.of(ipv4(), ipv6())),
                        pick(List.of("", "", ipv4(), ipv6(), "both.service.consul", "four.service.example"))));
    }

    private void add(String name, int size, IntFunction<Addresses> addresses) {
        List<Instance> instances = IntStream.range(0, size)
                .mapToObj(i -> instance(name, i, addresses.apply(i)))
                .toList();
        // Every agent sets the first key.
        Map<String, String> meta = pick(List.of(
                Map.of(),
                Map.of("consul-network-segment", "", "rack", "r12"),
                Map.of(
                        "consul-network-segment",
                        "",
                        "note",
                        "x".repeat(random.nextInt(250)),
                        "owner",
                        "y".repeat(240))));
        services.add(new Service(name, instances, name.equals("hosts") ? Map.of("rack", "r12") : meta));
    }

    private Instance instance(String service, int index, Addresses addresses) {
        return new Instance(
                "%s-node-%03d".formatted(service, index),
                addresses.node(),
                addresses.service(),
                8000 + index,
                List.of(index == 0 ? "primary" : pick(List.of("blue", "green"))),
                index < 2 ? "passing" : pick(List.of("passing", "passing", "passing", "warning", "critical")));
    }

    /** Returns one address of each kind. */
    private List<String> addresses() {
        return List.of("", ipv4(), ipv6(), pick(INSIDE_NAMES), pick(OUTSIDE_NAMES));
    }

    /** Returns one address of each kind, followed by the service's own names. */
    private List<String> addresses(String service) {
        var all = new ArrayList<>(addresses());
        all.addAll(List.of(
                service + ".service.consul", "primary." + service + ".service.consul", service + ".query.consul"));
        return all;
    }

    private String ipv4() {
        lastAddress++;
        return "10.9.%d.%d".formatted(lastAddress / 256, lastAddress % 256);
    }

    private String ipv6() {
        return "fd00::%x".formatted(++lastAddress);
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
