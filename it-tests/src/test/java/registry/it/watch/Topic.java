package registry.it.watch;

import java.util.List;
import java.util.Map;
import java.util.Random;
import tools.jackson.databind.JsonNode;

/**
 * One kind of data, with a random change to it and the blocking queries that observe it.
 *
 * @param paths the queries, relative to {@code /v1/}
 * @param bursts the number of bursts that one set of watchers observes
 */
record Topic(Change change, List<String> paths, int bursts) {
    private static final int DEFAULT_BURSTS = 6;

    interface Change {
        /** Changes the data. No two calls get the same version. */
        void apply(Site site, Random random, int version) throws Exception;
    }

    /** The KV prefixes. {@link Site} fills them to either side of the read path's limits. */
    static final List<String> PREFIXES = List.of("few", "many", "large");

    static final List<Topic> ALL = List.of(
            // These reads move to another thread, which makes a race most likely.
            keys("many", 1).withBursts(30),
            keys("few", 1),
            // The responses cross the limits of 32 KiB and 64 KiB.
            keys("few", 60_000),
            // The responses cross the limit of 1 MiB.
            keys("large", 60_000),
            instances("web"),
            instances("fleet"),
            new Topic(
                    (site, random, version) -> changeInstance("web", site, random, version),
                    "catalog/nodes",
                    "catalog/nodes?filter=Node+==+external",
                    "catalog/services",
                    "catalog/services?filter=ServicePort+!=+1",
                    "catalog/node/external",
                    "catalog/node-services/external",
                    "health/node/external",
                    "health/state/any",
                    "health/state/critical",
                    "health/history?limit=5",
                    "internal/ui/indexes",
                    "internal/ui/nodes",
                    "internal/ui/node/external",
                    "internal/ui/services",
                    // These results are always empty.
                    "catalog/connect/web",
                    "health/connect/web",
                    "health/ingress/web",
                    "catalog/gateway-services/web",
                    "config/service-defaults",
                    "peerings",
                    "coordinate/nodes",
                    "coordinate/node/external"),
            new Topic(
                    (site, _, version) -> site.registerLocalService(version),
                    "agent/service/local",
                    "health/service/local"),
            new Topic(Topic::changeSession, "session/list", "session/node/external", "session/info/{session}"),
            new Topic(Topic::changeQuery, "query", "query/{query}"),
            new Topic(
                    (site, _, version) -> site.put("event/fire/deploy", version),
                    "event/list",
                    "event/list?name=deploy"));

    private Topic(Change change, String... paths) {
        this(change, List.of(paths), DEFAULT_BURSTS);
    }

    private Topic withBursts(int count) {
        return new Topic(change, paths, count);
    }

    private static Topic keys(String prefix, int maxPaddingBytes) {
        String tree = "kv/" + prefix + "/";
        Change change = (site, random, version) -> {
            String key = tree + "live/" + random.nextInt(2);
            switch (random.nextInt(10)) {
                case 0 -> site.delete(key);
                case 1 -> site.delete(tree + "live/?recurse");
                default -> site.put(key, version + "x".repeat(random.nextInt(maxPaddingBytes)));
            }
        };
        return new Topic(change, tree + "?recurse", tree + "?keys", tree + "live/0", tree + "live/1?raw");
    }

    private static Topic instances(String service) {
        return new Topic(
                (site, random, version) -> changeInstance(service, site, random, version),
                "catalog/service/" + service,
                "health/checks/" + service,
                "health/service/" + service + "?passing",
                "health/service/" + service + "?filter=Node.Node+==+external");
    }

    private static void changeInstance(String service, Site site, Random random, int version) {
        String id = service + "-" + random.nextInt(2);
        if (random.nextInt(6) == 0) {
            site.put("catalog/deregister", Map.of("Node", "external", "ServiceID", id));
            return;
        }
        // The node and the instance often stay the same, so that only the check changes.
        int variant = 2 + random.nextInt(2);
        var instance = Map.of(
                "ID",
                id,
                "Service",
                service,
                "Tags",
                List.of("v" + variant),
                "Address",
                "127.0.1." + variant,
                "Port",
                variant);
        String status = random.nextInt(3) == 0 ? "critical" : "passing";
        var check = Map.of("Name", id, "ServiceID", id, "Status", status, "Output", "v" + version);
        String address = "127.0.2." + (1 + version / 5 % 200);
        site.put(
                "catalog/register",
                Map.of("Node", "external", "Address", address, "Service", instance, "Check", check));
    }

    private static void changeSession(Site site, Random random, int version) throws Exception {
        JsonNode sessions = site.read("session/list");
        if (sessions.size() > random.nextInt(3)) {
            JsonNode session = sessions.get(random.nextInt(sessions.size()));
            site.put("session/destroy/" + session.get("ID").asString(), Map.of());
        } else {
            site.createSession("v" + version);
        }
    }

    private static void changeQuery(Site site, Random random, int version) {
        var service = Map.of("Service", "web", "OnlyPassing", random.nextBoolean());
        site.put(site.resolve("query/{query}"), Map.of("Name", "web-" + version, "Service", service));
    }
}
