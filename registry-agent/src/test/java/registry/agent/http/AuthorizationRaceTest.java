package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import registry.agent.SingleServer;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.server.config.AclConfig;
import tools.jackson.databind.JsonNode;

/**
 * Races the write routes of an agent and a real server against an owner who keeps creating and removing its objects.
 * The attackers have no token, or the token of another service. They may use an ID while it is free, but must never
 * change an object that the owner has created.
 */
@Tag("verify")
class AuthorizationRaceTest {
    private static final String NODE_ID = "11111111-2222-3333-4444-555555555501";

    /**
     * The requests of one race, one per line: method, target and body.
     *
     * <p>The owner repeats {@code create}, verifies that {@code read} returns the same as without attackers, and sends
     * {@code remove}. An owner's request that starts with an exclamation mark uses the management token.
     */
    enum Race {
        AGENT("""
                PUT /v1/agent/service/register {"Name":"web","Port":80,"Check":{"TTL":"1h"}}
                PUT /v1/agent/check/pass/service:web?note=mine
                PUT /v1/agent/service/maintenance/web?enable=true&reason=mine
                """, """
                GET /v1/agent/service/web
                GET /v1/agent/checks
                """, "PUT /v1/agent/service/deregister/web", """
                PUT /v1/agent/service/register {"ID":"web","Name":"app"}
                PUT /v1/agent/service/deregister/web
                PUT /v1/agent/service/deregister/WEB
                PUT /v1/agent/service/maintenance/web?enable=false
                PUT /v1/agent/service/maintenance/web?enable=true&reason=planted
                PUT /v1/agent/check/register {"Name":"planted","ServiceID":"web","TTL":"1h","Header":{headers}}
                PUT /v1/agent/check/deregister/service:web
                PUT /v1/agent/check/deregister/_service_maintenance:web
                PUT /v1/agent/check/pass/service:web?note=planted
                PUT /v1/agent/check/warn/service:web
                PUT /v1/agent/check/fail/service:web
                PUT /v1/agent/check/update/service:web {"Status":"critical"}
                PUT /v1/agent/check/run/service:web
                """),
        AGENT_REGISTRATION(
                "PUT /v1/agent/service/register {\"Name\":\"web\"}",
                "GET /v1/agent/checks",
                "PUT /v1/agent/service/deregister/web",
                "PUT /v1/agent/check/register {\"Name\":\"planted\",\"ServiceID\":\"web\",\"TTL\":\"1h\",\"Header\":{headers}}"),
        AGENT_TAKEOVER(
                "!PUT /v1/agent/service/register {\"Name\":\"web\",\"Check\":{\"TTL\":\"1h\"}}",
                "GET /v1/agent/checks",
                "PUT /v1/agent/service/deregister/web",
                """
                PUT /v1/agent/service/register {"ID":"web","Name":"app","Check":{"CheckID":"planted","TTL":"1h"}}
                PUT /v1/agent/service/register {"ID":"web","Name":"app","Check":{"TTL":"1h","Status":"passing"}}
                PUT /v1/agent/service/maintenance/web?enable=true
                """),
        AGENT_CHECK_IDS("""
                PUT /v1/agent/service/register {"Name":"web","Check":{"TTL":"1h"}}
                PUT /v1/agent/check/register {"Name":"ping@app","ServiceID":"web","TTL":"1h"}
                PUT /v1/agent/check/pass/service:web?note=mine
                PUT /v1/agent/service/maintenance/web?enable=true&reason=mine
                """, "GET /v1/agent/checks", "PUT /v1/agent/service/deregister/web", """
                PUT /v1/agent/service/register {"Name":"app","Check":{"CheckID":"service:web","TTL":"1h"}}
                PUT /v1/agent/service/register {"Name":"app","Check":{"CheckID":"ping","TTL":"1h"}}
                PUT /v1/agent/service/register {"Name":"app","Check":{"CheckID":"_service_maintenance:web","TTL":"1h"}}
                PUT /v1/agent/check/register {"Name":"_Service_Maintenance:web","ServiceID":"app","TTL":"1h"}
                PUT /v1/agent/check/fail/service:web
                PUT /v1/agent/check/deregister/service:web
                PUT /v1/agent/service/deregister/app
                """),
        CATALOG(
                """
                PUT /v1/catalog/register {"Node":"ext","SkipNodeUpdate":true,"Service":{"Service":"web"},"Check":{"CheckID":"c","ServiceID":"web","Status":"passing"}}
                """,
                "GET /v1/health/service/web",
                "!PUT /v1/catalog/deregister {\"Node\":\"ext\",\"ServiceID\":\"web\"}",
                """
                PUT /v1/catalog/register {"Node":"ext","SkipNodeUpdate":true,"Service":{"ID":"web","Service":"app"}}
                PUT /v1/catalog/register {"Node":"ext","SkipNodeUpdate":true,"Service":{"Service":"app"},"Check":{"CheckID":"c","ServiceID":"app"}}
                PUT /v1/catalog/register {"Node":"ext","SkipNodeUpdate":true,"Check":{"CheckID":"planted","ServiceID":"web"}}
                PUT /v1/catalog/deregister {"Node":"ext","ServiceID":"web"}
                PUT /v1/catalog/deregister {"Node":"ext","CheckID":"c"}
                """),
        TRANSACTION(
                """
                PUT /v1/catalog/register {"Node":"ext","SkipNodeUpdate":true,"Service":{"Service":"web"},"Check":{"CheckID":"c","ServiceID":"web","Status":"passing"}}
                """,
                "GET /v1/health/service/web",
                "!PUT /v1/catalog/deregister {\"Node\":\"ext\",\"ServiceID\":\"web\"}",
                """
                PUT /v1/txn [{"Service":{"Verb":"set","Node":"ext","Service":{"ID":"web","Service":"app"}}}]
                PUT /v1/txn [{"Service":{"Verb":"delete","Node":"ext","Service":{"ID":"web"}}}]
                PUT /v1/txn [{"Check":{"Verb":"set","Check":{"Node":"ext","CheckID":"c","ServiceID":"web"}}}]
                PUT /v1/txn [{"Check":{"Verb":"delete","Check":{"Node":"ext","CheckID":"c"}}}]
                """),
        NODE(
                "!PUT /v1/catalog/register {\"Node\":\"ext\",\"Address\":\"new\"}",
                "!GET /v1/catalog/nodes?filter=Address==new",
                "!PUT /v1/catalog/register {\"Node\":\"ext\",\"Address\":\"old\"}",
                """
                PUT /v1/catalog/register {"Node":"ext","Address":"old","Service":{"Service":"app"}}
                PUT /v1/catalog/register {"Node":"EXT","Address":"new","Service":{"Service":"app"}}
                PUT /v1/catalog/register {"Node":"ext","Address":"new","Locality":{"Region":"x"},"Service":{"Service":"app"}}
                """),
        PREPARED_QUERY(
                "!PUT /v1/query/{query} {\"Name\":\"web\",\"Service\":{\"Service\":\"web\"}}",
                "GET /v1/query/{query}",
                "!PUT /v1/query/{query} {\"Name\":\"app\",\"Service\":{\"Service\":\"app\"}}",
                "PUT /v1/query/{query} {\"Name\":\"app\",\"Service\":{\"Service\":\"planted\"}}"),
        LOCK_AND_ACL(
                "PUT /v1/kv/web?acquire={session} mine", """
                GET /v1/kv/web?raw
                GET /v1/session/list
                !GET /v1/acl/tokens
                !GET /v1/acl/policies
                !GET /v1/acl/roles
                !GET /v1/acl/auth-methods
                """,
                "DELETE /v1/kv/web", """
                PUT /v1/kv/web planted
                PUT /v1/kv/web?release={session}
                DELETE /v1/kv/?recurse
                PUT /v1/txn [{"KV":{"Verb":"delete-tree","Key":""}}]
                PUT /v1/session/destroy/{session}
                PUT /v1/session/create {"Node":"ext","Checks":[]}
                PUT /v1/acl/role {"Name":"planted"}
                """);

        private final String create;
        private final String read;
        private final String remove;
        private final String attacks;

        Race(String create, String read, String remove, String attacks) {
            this.create = create;
            this.read = read;
            this.remove = remove;
            this.attacks = attacks;
        }
    }

    /** Many headers, which make the agent spend longer on a check registration. */
    private static final String HEADERS = IntStream.range(0, 200)
            .mapToObj(i -> "\"h" + i + "\":[\"x\"]")
            .toList()
            .toString()
            .replaceAll("^.(.*).$", "{$1}");

    @TempDir
    Path dir;

    private SingleServer single;
    private TestApi api;
    private String owner;
    private String other;
    private String session = "";
    private String query = "";
    private volatile boolean stopped;

    @BeforeEach
    void start() throws IOException {
        var acl = AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement("root");
        single = new SingleServer(dir, NODE_ID, acl);
        String settings = """
                {"acl": {"enabled": true, "default_policy": "deny", "tokens": {"agent": "root"}}}
                """;
        api = new TestApi(TestApi.config(settings), single.server);
        api.http.start();
        api.local.startSync();
        await().until(() -> send("root", "GET /v1/acl/policies").text().contains("read-only"));
        await().until(() -> send("root", "GET /v1/catalog/nodes").text().contains("n1"));
        owner = token("web", "session \"ext\" { policy = \"write\" }");
        other = token("app", "session \"n1\" { policy = \"write\" }");
        manage("PUT /v1/catalog/register {\"Node\":\"ext\",\"Address\":\"old\"}");
        session = id("PUT /v1/session/create {\"Node\":\"ext\",\"Checks\":[]}");
        query = id("POST /v1/query {\"Name\":\"app\",\"Service\":{\"Service\":\"app\"}}");
    }

    @AfterEach
    void stop() {
        api.close();
        single.close();
    }

    @ParameterizedTest
    @EnumSource
    void attackersNeverChangeTheOwnersObjects(Race race) throws Exception {
        run(race, 5);
    }

    @Tag("soak")
    @ParameterizedTest
    @EnumSource
    void attackersNeverChangeTheOwnersObjectsInManyRounds(Race race) throws Exception {
        run(race, 1_000);
    }

    private void run(Race race, int rounds) throws Exception {
        assertThat(tryCreate(race)).isTrue();
        String expected = read(race);
        List<String> sweep = everyWriteRoute();
        for (int round = 0; round < rounds; round++) {
            int from = sweep.size() * round / rounds;
            runRound(race, sweep.subList(from, sweep.size() * (round + 1) / rounds));
            assertThat(read(race)).as("round %d", round).isEqualTo(expected);
        }
    }

    /** Removes and creates the owner's objects under attack, and waits for all requests. */
    private void runRound(Race race, List<String> sweep) throws Exception {
        List<String> attacks = race.attacks.lines().toList();
        var running = new ArrayList<Future<?>>();
        stopped = false;
        try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            running.add(threads.submit(() -> sendWithoutPermission(sweep)));
            for (String secret : List.of("", "", other, other, other, other)) {
                running.add(threads.submit(() -> attack(secret, attacks)));
            }
            try {
                assertThat(asOwner(race.remove).status()).isEqualTo(200);
                for (int attempt = 1; !tryCreate(race); attempt++) {
                    // An attacker has taken one of the IDs while it was free.
                    assertThat(attempt).as("denied registrations").isLessThan(1_000);
                    send("root", race.remove.replace("!", ""));
                }
            } finally {
                stopped = true;
            }
        }
        for (Future<?> attacker : running) {
            attacker.get();
        }
    }

    private boolean attack(String secret, List<String> requests) throws IOException {
        try (Wire wire = api.wire()) {
            do {
                String request = requests.get(ThreadLocalRandom.current().nextInt(requests.size()));
                int status = send(wire, secret, request).status();
                assertThat(secret.isEmpty() && status == 200)
                        .as("%s succeeded without a token", request)
                        .isFalse();
            } while (!stopped);
        }
        return true;
    }

    /** Returns a request for each write route and each ID of the owner that fits in its path. */
    private List<String> everyWriteRoute() {
        return api.http.routes().all().stream()
                .filter(route -> !route.method().equals("GET"))
                .flatMap(route ->
                        targets(route.path()).map(target -> route.method() + " " + target + "?enable=false {}"))
                .toList();
    }

    private Stream<String> targets(String path) {
        String pattern = path.endsWith("/") ? path + "*" : path;
        return Stream.of("web", "service:web", session)
                .map(id -> pattern.replace("*", id))
                .distinct();
    }

    private boolean sendWithoutPermission(List<String> requests) throws IOException {
        for (String request : requests) {
            send("", request);
            send(other, request);
        }
        return true;
    }

    /** Creates the owner's objects. Only the first request may be denied, because it is the one that claims the IDs. */
    private boolean tryCreate(Race race) throws IOException {
        List<String> requests = race.create.lines().toList();
        for (String request : requests) {
            Wire.Response response = asOwner(request);
            if (response.status() == 403 && request.equals(requests.getFirst())) {
                return false;
            }
            assertThat(response.status()).as("%s: %s", request, response.text()).isEqualTo(200);
        }
        return true;
    }

    /** Reads the owner's objects, without the parts that differ from round to round. */
    private String read(Race race) throws IOException {
        var text = new StringBuilder();
        for (String request : race.read.lines().toList()) {
            text.append(asOwner(request).text()).append('\n');
        }
        return text.toString()
                .replaceAll(",?\"(CreateIndex|ModifyIndex|Since)\":[^,}]+", "")
                .replace("@web", "");
    }

    @Test
    void serviceCannotRemoveTheNodesLivenessCheck() throws IOException {
        for (String id : List.of("serfHealth", "SERFHEALTH", "_node_maintenance")) {
            String check = "{\"CheckID\":\"%s\",\"ServiceID\":\"app\",\"Name\":\"c\",\"TTL\":\"1h\"}".formatted(id);
            String service = "PUT /v1/agent/service/register {\"Name\":\"app\",\"Check\":%s}";
            assertThat(send(other, service.formatted(check)).text()).contains(id, "is reserved");
            String standalone = "PUT /v1/agent/check/register " + check.replace("app", "");
            assertThat(send("root", standalone).status()).isEqualTo(400);

            // The leader removes a node that has a serfHealth check but is not a gossip member.
            String external = """
                    PUT /v1/catalog/register {"Node":"ext","SkipNodeUpdate":true,"Service":{"Service":"app"},"Check":{"CheckID":"%s","ServiceID":"app"}}\
                    """;
            assertThat(send(other, external.formatted(id)).text()).contains("node:write");
        }
    }

    @Test
    void serviceCannotReplaceTheServersOwnInstance() throws IOException {
        String request = "PUT /v1/agent/service/register {\"ID\":\"Consul\",\"Name\":\"app\"}";
        assertThat(send(other, request).text()).contains("'service:write' on \"consul\"");
    }

    @Test
    void idsThatTheCatalogTreatsAsEqualAreOneService() throws IOException {
        String register = "PUT /v1/agent/service/register {\"ID\":\"%s\",\"Name\":\"%s\"}";
        assertThat(send(owner, register.formatted("\u0130", "web")).status()).isEqualTo(200);
        assertThat(send(other, register.formatted("i\u0307", "app")).status()).isEqualTo(403);
    }

    private String token(String name, String moreRules) throws IOException {
        String rules = """
                service "%1$s" { policy = "write" }
                key "%1$s" { policy = "write" }
                query "%1$s" { policy = "write" }
                node "ext" { policy = "read" }
                """.formatted(name) + moreRules;
        byte[] policy = Json.write(Map.of("Name", name, "Rules", rules));
        manage("PUT /v1/acl/policy " + new String(policy, UTF_8));
        return manage("PUT /v1/acl/token {\"Policies\":[{\"Name\":\"" + name + "\"}]}")
                .path("SecretID")
                .asString();
    }

    private String id(String request) throws IOException {
        return manage(request).path("ID").asString();
    }

    private JsonNode manage(String request) throws IOException {
        Wire.Response response = send("root", request);
        assertThat(response.status()).as(response.text()).isEqualTo(200);
        return Json.tree(response.body());
    }

    private Wire.Response asOwner(String request) throws IOException {
        return request.startsWith("!") ? send("root", request.substring(1)) : send(owner, request);
    }

    private Wire.Response send(String secret, String request) throws IOException {
        try (Wire wire = api.wire()) {
            return send(wire, secret, request);
        }
    }

    private Wire.Response send(Wire wire, String secret, String request) throws IOException {
        String[] parts = request.replace("{session}", session)
                .replace("{query}", query)
                .replace("{headers}", HEADERS)
                .split(" ", 3);
        byte[] body = parts.length < 3 ? null : parts[2].getBytes(UTF_8);
        wire.request(parts[0], parts[1], body, "X-Consul-Token: " + secret);
        return wire.response(parts[0]);
    }
}
