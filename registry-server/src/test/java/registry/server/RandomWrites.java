package registry.server;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import registry.api.ApiException;
import registry.api.KvWrite;
import registry.api.Session;
import registry.rpc.ServerRequest;

/** A generator of random, interdependent writes to services, checks, keys and sessions. */
public final class RandomWrites {
    private static final List<String> NAMES = List.of("web", "db", "Web-2");
    private static final List<String> KEYS = List.of("a", "a/b", "a/c", "b");

    private RandomWrites() {}

    /**
     * Returns catalog, health, session and KV queries. They cover the names that {@link #writeOne} uses, and one name
     * that it never uses.
     */
    public static List<ServerRequest> queries() {
        var all = new ArrayList<ServerRequest>();
        Duration maxWait = Duration.ofMinutes(5);
        all.add(TestServer.query("GET /v1/catalog/nodes", "", 0, maxWait));
        all.add(TestServer.query("GET /v1/catalog/services", "", 0, maxWait));
        all.add(TestServer.query("GET /v1/health/state/", "any", 0, maxWait));
        all.add(TestServer.query("GET /v1/session/list", "", 0, maxWait));
        for (String name : List.of("web", "db", "web-2", "never")) {
            all.add(TestServer.query("GET /v1/health/service/", name, 0, maxWait));
            all.add(TestServer.query("GET /v1/catalog/service/", name, 0, maxWait));
            all.add(TestServer.query("GET /v1/health/checks/", name, 0, maxWait));
        }
        for (String node : List.of("n1", "n2", "never")) {
            all.add(TestServer.query("GET /v1/catalog/node/", node, 0, maxWait));
            all.add(TestServer.query("GET /v1/health/node/", node, 0, maxWait));
        }
        for (String key : List.of("a", "a/b", "a/c", "b", "never", "")) {
            if (!key.isEmpty()) {
                all.add(TestServer.query("GET /v1/kv/", key, 0, maxWait));
            }
            all.add(TestServer.query("GET /v1/kv/", key, 0, maxWait, "recurse"));
        }
        return all;
    }

    /** Performs one random write. Some writes invalidate a session, which releases or deletes its key. */
    public static void writeOne(TestServer test, SplittableRandom random) {
        String node = "n" + (1 + random.nextInt(2));
        String name = NAMES.get(random.nextInt(NAMES.size()));
        String key = KEYS.get(random.nextInt(KEYS.size()));
        switch (random.nextInt(7)) {
            case 0, 1 ->
                test.register("""
                            {"Node":"%s","Address":"10.0.0.%d","Service":{"ID":"%s","Service":"%s","Port":%d},
                             "Checks":[{"CheckID":"c","Name":"c","Status":"%s","ServiceID":"%s"}]}
                            """.formatted(
                                node,
                                random.nextInt(2),
                                name,
                                name,
                                random.nextInt(3),
                                random.nextBoolean() ? "passing" : "critical",
                                name));
            case 2 -> test.deregister("{\"Node\":\"%s\",\"ServiceID\":\"%s\"}".formatted(node, name));
            case 3 -> test.kv(KvWrite.Verb.DELETE_TREE, key, "", 0, 0);
            case 4 -> {
                if (random.nextInt(8) == 0) {
                    test.deregister("{\"Node\":\"%s\"}".formatted(node));
                } else {
                    test.kv(KvWrite.Verb.DELETE, key, "", 0, 0);
                }
            }
            case 5 -> lock(test, node, key, random.nextBoolean());
            default -> test.put(key, "v" + random.nextInt(4));
        }
    }

    /** Locks a key with a new session that is bound to the node's check {@code c}. */
    private static void lock(TestServer test, String node, String key, boolean deletes) {
        String behavior = deletes ? Session.DELETE : Session.RELEASE;
        var requested = new Session("", "", node, 0, behavior, "", List.of("c"), null, 0, 0);
        try {
            String session = test.createSession(requested);
            test.kv(new KvWrite(KvWrite.Verb.LOCK, key, new byte[] {'l'}, 0, 0, session));
        } catch (ApiException e) {
            // The session cannot be created if the node or its check does not exist, or if the check is critical.
        }
    }
}
