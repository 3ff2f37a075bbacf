package registry.server;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import registry.api.ApiException;
import registry.api.KvWrite;
import registry.api.Session;
import registry.rpc.ServerRequest;

/** Writes of services, checks, keys and sessions that have to do with each other. */
public final class RandomWrites {
    private static final List<String> NAMES = List.of("web", "db", "Web-2");
    private static final List<String> KEYS = List.of("a", "a/b", "a/c", "b");

    private RandomWrites() {}

    /** Reads of all that these writes may change, and of what is never there. */
    public static List<ServerRequest> questions() {
        var all = new ArrayList<ServerRequest>();
        Duration hold = Duration.ofMinutes(5);
        all.add(TestServer.question("GET /v1/catalog/nodes", "", 0, hold));
        all.add(TestServer.question("GET /v1/catalog/services", "", 0, hold));
        all.add(TestServer.question("GET /v1/health/state/", "any", 0, hold));
        all.add(TestServer.question("GET /v1/session/list", "", 0, hold));
        for (String name : List.of("web", "db", "web-2", "never")) {
            all.add(TestServer.question("GET /v1/health/service/", name, 0, hold));
            all.add(TestServer.question("GET /v1/catalog/service/", name, 0, hold));
            all.add(TestServer.question("GET /v1/health/checks/", name, 0, hold));
        }
        for (String node : List.of("n1", "n2", "never")) {
            all.add(TestServer.question("GET /v1/catalog/node/", node, 0, hold));
            all.add(TestServer.question("GET /v1/health/node/", node, 0, hold));
        }
        for (String key : List.of("a", "a/b", "a/c", "b", "never", "")) {
            if (!key.isEmpty()) {
                all.add(TestServer.question("GET /v1/kv/", key, 0, hold));
            }
            all.add(TestServer.question("GET /v1/kv/", key, 0, hold, "recurse"));
        }
        return all;
    }

    /** One write. Some end a session, which frees its key or takes it along. */
    public static void make(TestServer test, SplittableRandom random) {
        String node = "n" + (1 + random.nextInt(2));
        String name = NAMES.get(random.nextInt(NAMES.size()));
        String key = KEYS.get(random.nextInt(KEYS.size()));
        switch (random.nextInt(7)) {
            case 0, 1 ->
                    test.register(
                            """
                            {"Node":"%s","Address":"10.0.0.%d","Service":{"ID":"%s","Service":"%s","Port":%d},
                             "Checks":[{"CheckID":"c","Name":"c","Status":"%s","ServiceID":"%s"}]}
                            """
                                    .formatted(
                                            node,
                                            random.nextInt(2),
                                            name,
                                            name,
                                            random.nextInt(3),
                                            random.nextBoolean() ? "passing" : "critical",
                                            name));
            case 2 ->
                    test.deregister("{\"Node\":\"%s\",\"ServiceID\":\"%s\"}".formatted(node, name));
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

    /** By a session that ends with check {@code c} of the node. */
    private static void lock(TestServer test, String node, String key, boolean deletes) {
        String behaviour = deletes ? Session.DELETE : Session.RELEASE;
        var wanted = new Session("", "", node, 0, behaviour, "", List.of("c"), null, 0, 0);
        try {
            String session = test.begin(wanted);
            test.kv(new KvWrite(KvWrite.Verb.LOCK, key, new byte[] {'l'}, 0, 0, session));
        } catch (ApiException e) {
            // There is no such node, or its check fails.
        }
    }
}
