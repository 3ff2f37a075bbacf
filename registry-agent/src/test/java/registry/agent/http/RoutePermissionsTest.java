package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.SingleServer;
import registry.agent.config.AgentConfig;
import registry.agent.config.TestConfigs;
import registry.agent.log.AgentLog;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.Server;
import registry.server.acl.AclEndpoint;
import registry.server.config.AclConfig;
import registry.testsupport.PermissionProbes;
import tools.jackson.databind.JsonNode;

/**
 * Tests the ACL requirements of every route against a real server with a default-deny policy. Each request is sent
 * without a token, and with the policies of {@link PermissionProbes}.
 */
@Execution(ExecutionMode.CONCURRENT)
class RoutePermissionsTest {
    /**
     * The test cases, one per line. The columns are the method, the route path, the request target, a marker, the
     * required permissions and the body. The marker is text that the response must contain for the request to count as
     * authorized, such as an entry that ACL filtering would remove. If the marker is a dash, any response other than a
     * permission error counts as authorized.
     */
    private static final String CASES = """
            GET|/v1/status/leader|/v1/status/leader|-||
            GET|/v1/status/peers|/v1/status/peers|-||
            GET|/v1/operator/usage|/v1/operator/usage|-|operator::read|
            GET|/v1/operator/raft/configuration|/v1/operator/raft/configuration|-|operator::read|
            GET|/v1/operator/raft/configuration|/v1/operator/raft/configuration?stale|-|operator::read|
            DELETE|/v1/operator/raft/peer|/v1/operator/raft/peer?id=x|-|operator::write|
            POST|/v1/operator/raft/transfer-leader|/v1/operator/raft/transfer-leader?id=x|-|operator::write|
            GET|/v1/operator/autopilot/configuration|/v1/operator/autopilot/configuration|-|operator::read|
            PUT|/v1/operator/autopilot/configuration|/v1/operator/autopilot/configuration|-|operator::write|{}
            GET|/v1/operator/autopilot/health|/v1/operator/autopilot/health|-|operator::read|
            GET|/v1/operator/autopilot/state|/v1/operator/autopilot/state|-|operator::read|
            GET|/v1/operator/keyring|/v1/operator/keyring|-|keyring::read|
            POST|/v1/operator/keyring|/v1/operator/keyring|-|keyring::write|{"Key":"x"}
            PUT|/v1/operator/keyring|/v1/operator/keyring|-|keyring::write|{"Key":"x"}
            DELETE|/v1/operator/keyring|/v1/operator/keyring|-|keyring::write|{"Key":"x"}
            GET|/v1/catalog/datacenters|/v1/catalog/datacenters|-||
            GET|/v1/catalog/nodes|/v1/catalog/nodes|node1|node:node1:read|
            GET|/v1/catalog/services|/v1/catalog/services|web|service:web:read|
            GET|/v1/catalog/service/|/v1/catalog/service/web|node1|node:node1:read service:web:read|
            GET|/v1/catalog/connect/|/v1/catalog/connect/web|-||
            GET|/v1/catalog/gateway-services/|/v1/catalog/gateway-services/web|-||
            GET|/v1/catalog/node/|/v1/catalog/node/node1|"web"|node:node1:read service:web:read|
            GET|/v1/catalog/node-services/|/v1/catalog/node-services/node1|"web"|node:node1:read service:web:read|
            PUT|/v1/catalog/register|/v1/catalog/register|-|node:node2:write service:new:write|{"Node":"node2","Address":"x","Service":{"Service":"new"}}
            PUT|/v1/catalog/deregister|/v1/catalog/deregister|-|node:node1:write|{"Node":"node1"}
            PUT|/v1/catalog/deregister|/v1/catalog/deregister|-|node:node1:write,service:web:write|{"Node":"node1","ServiceID":"web"}
            GET|/v1/health/node/|/v1/health/node/node1|web-check|node:node1:read service:web:read|
            GET|/v1/health/checks/|/v1/health/checks/web|web-check|node:node1:read service:web:read|
            GET|/v1/health/state/|/v1/health/state/any|web-check|node:node1:read service:web:read|
            GET|/v1/health/service/|/v1/health/service/web|web-check|node:node1:read service:web:read|
            GET|/v1/health/service/|/v1/health/service/web?filter=Service.Port==80|web-check|node:node1:read service:web:read|
            GET|/v1/health/service/|/v1/health/service/web?cached|web-check|node:node1:read service:web:read|
            GET|/v1/health/history|/v1/health/history|"web"|node:node1:read service:web:read|
            PUT|/v1/health/dismiss/|/v1/health/dismiss/node:x|-|operator::write|
            GET|/v1/health/summary|/v1/health/summary?service=web|"web"|node:node1:read service:web:read|
            GET|/v1/health/haproxy/|/v1/health/haproxy/web?node=node1&instance=web|-|node:node1:read service:web:read|
            GET|/v1/health/connect/|/v1/health/connect/web|-||
            GET|/v1/health/ingress/|/v1/health/ingress/web|-||
            GET|/v1/internal/ui/nodes|/v1/internal/ui/nodes|web-check|node:node1:read service:web:read|
            GET|/v1/internal/ui/node/|/v1/internal/ui/node/node1|web-check|node:node1:read service:web:read|
            GET|/v1/internal/ui/indexes|/v1/internal/ui/indexes|-||
            GET|/v1/internal/ui/services|/v1/internal/ui/services|web|node:node1:read service:web:read|
            GET|/v1/kv/|/v1/kv/app/a|-|key:app/a:read|
            GET|/v1/kv/|/v1/kv/app/a?raw|-|key:app/a:read|
            GET|/v1/kv/|/v1/kv/absent|-|key:absent:read|
            GET|/v1/kv/|/v1/kv/app/?recurse|app/a|key:app/a:read|
            GET|/v1/kv/|/v1/kv/?keys|app/a|key:app/a:read|
            PUT|/v1/kv/|/v1/kv/app/b|-|key:app/b:write|1
            DELETE|/v1/kv/|/v1/kv/app/a|-|key:app/a:write|
            DELETE|/v1/kv/|/v1/kv/app/?recurse|-|key_prefix:app/:write|
            PUT|/v1/txn|/v1/txn|-|key:app/a:write|[{"KV":{"Verb":"set","Key":"app/a","Value":"MQ=="}}]
            PUT|/v1/txn|/v1/txn|"app/a"|key:app/a:read|[{"KV":{"Verb":"get","Key":"app/a"}}]
            PUT|/v1/txn|/v1/txn|-|key_prefix:app/:write|[{"KV":{"Verb":"delete-tree","Key":"app/"}}]
            PUT|/v1/txn|/v1/txn|-|key:a:write key:b:write service:web:write|[{"KV":{"Verb":"set","Key":"a"}},{"KV":{"Verb":"set","Key":"b"}},{"Service":{"Verb":"set","Node":"node1","Service":{"Service":"web","Port":80}}}]
            PUT|/v1/session/create|/v1/session/create|-|session:node1:write|{"Node":"node1","Checks":[]}
            PUT|/v1/session/renew/|/v1/session/renew/{session}|-|session:node1:write|
            PUT|/v1/session/destroy/|/v1/session/destroy/{session}|-|session:node1:write|
            GET|/v1/session/info/|/v1/session/info/{session}|node1|session:node1:read|
            GET|/v1/session/node/|/v1/session/node/node1|node1|session:node1:read|
            GET|/v1/session/list|/v1/session/list|node1|session:node1:read|
            GET|/v1/query|/v1/query|find|query:find:read,acl::write|
            POST|/v1/query|/v1/query|-|query:second:write|{"Name":"second","Service":{"Service":"web"}}
            GET|/v1/query/|/v1/query/{query}|-|query:find:read,acl::write|
            PUT|/v1/query/|/v1/query/{query}|-|query:find:write|{"Name":"find","Service":{"Service":"web"}}
            GET|/v1/query/*/explain|/v1/query/find/explain|-|query:find:read,acl::write|
            GET|/v1/query/*/execute|/v1/query/find/execute|web-check|node:node1:read service:web:read|
            DELETE|/v1/query/|/v1/query/{query}|-|query:find:write|
            GET|/v1/snapshot|/v1/snapshot|-|acl::write|
            PUT|/v1/snapshot|/v1/snapshot|-|acl::write|x
            PUT|/v1/acl/bootstrap|/v1/acl/bootstrap|no longer allowed||
            GET|/v1/acl/replication|/v1/acl/replication|-||
            PUT|/v1/acl/replication|/v1/acl/replication|-|acl::write|
            GET|/v1/acl/token/self|/v1/acl/token/self|-||
            GET|/v1/acl/tokens|/v1/acl/tokens|-|acl::read|
            GET|/v1/acl/tokens|/v1/acl/tokens|"root"|acl::write|
            PUT|/v1/acl/token|/v1/acl/token|-|acl::write|{}
            GET|/v1/acl/token/|/v1/acl/token/{none}|-|acl::read|
            PUT|/v1/acl/token/|/v1/acl/token/{none}|-|acl::write|{}
            DELETE|/v1/acl/token/|/v1/acl/token/{none}|-|acl::write|
            PUT|/v1/acl/token/*/clone|/v1/acl/token/{none}/clone|-|acl::write|{}
            GET|/v1/acl/policies|/v1/acl/policies|-|acl::read|
            GET|/v1/acl/denials|/v1/acl/denials|-|acl::read|
            PUT|/v1/acl/policy|/v1/acl/policy|-|acl::write|{"Name":"p"}
            GET|/v1/acl/policy/|/v1/acl/policy/00000000-0000-0000-0000-000000000001|-|acl::read|
            PUT|/v1/acl/policy/|/v1/acl/policy/{none}|-|acl::write|{"Name":"p"}
            DELETE|/v1/acl/policy/|/v1/acl/policy/{none}|-|acl::write|
            GET|/v1/acl/policy/name/|/v1/acl/policy/name/global-management|-|acl::read|
            GET|/v1/acl/roles|/v1/acl/roles|-|acl::read|
            PUT|/v1/acl/role|/v1/acl/role|-|acl::write|{"Name":"r"}
            GET|/v1/acl/role/|/v1/acl/role/{none}|-|acl::read|
            PUT|/v1/acl/role/|/v1/acl/role/{none}|-|acl::write|{"Name":"r"}
            DELETE|/v1/acl/role/|/v1/acl/role/{none}|-|acl::write|
            GET|/v1/acl/role/name/|/v1/acl/role/name/x|-|acl::read|
            GET|/v1/acl/auth-methods|/v1/acl/auth-methods|-|acl::read|
            GET|/v1/acl/auth-method/|/v1/acl/auth-method/x|-|acl::read|
            PUT|/v1/acl/auth-method|/v1/acl/auth-method|-|acl::write|{}
            PUT|/v1/acl/auth-method/|/v1/acl/auth-method/x|-|acl::write|{}
            DELETE|/v1/acl/auth-method/|/v1/acl/auth-method/x|-|acl::write|
            GET|/v1/acl/binding-rules|/v1/acl/binding-rules|-|acl::read|
            GET|/v1/acl/binding-rule/|/v1/acl/binding-rule/{none}|-|acl::read|
            PUT|/v1/acl/binding-rule|/v1/acl/binding-rule|-|acl::write|{}
            PUT|/v1/acl/binding-rule/|/v1/acl/binding-rule/{none}|-|acl::write|{}
            DELETE|/v1/acl/binding-rule/|/v1/acl/binding-rule/{none}|-|acl::write|
            POST|/v1/acl/login|/v1/acl/login|not found||{"AuthMethod":"x"}
            POST|/v1/acl/logout|/v1/acl/logout|not created by a login||
            GET|/v1/acl/templated-policies|/v1/acl/templated-policies|-||
            GET|/v1/acl/templated-policy/name/|/v1/acl/templated-policy/name/builtin/dns|-|acl::read|
            POST|/v1/acl/templated-policy/preview/|/v1/acl/templated-policy/preview/builtin/dns|-|acl::read|{}
            GET|/v1/acl/|/v1/acl/x|-||
            PUT|/v1/acl/|/v1/acl/x|-||
            POST|/v1/acl/|/v1/acl/x|-||
            DELETE|/v1/acl/|/v1/acl/x|-||
            POST|/v1/internal/acl/authorize|/v1/internal/acl/authorize|-||[]
            GET|/v1/agent/self|/v1/agent/self|-|agent:n1:read|
            GET|/v1/agent/version|/v1/agent/version|-||
            GET|/v1/agent/metrics|/v1/agent/metrics|-|agent:n1:read|
            GET|/v1/agent/metrics|/v1/agent/metrics?format=prometheus|-|agent:n1:read|
            GET|/v1/agent/host|/v1/agent/host|-|operator::read|
            GET|/v1/agent/monitor|/v1/agent/monitor?loglevel=none|-|agent:n1:read|
            GET|/v1/agent/members|/v1/agent/members|n1|node:n1:read|
            GET|/v1/agent/members|/v1/agent/members?wan=1|n1|node:n1:read|
            PUT|/v1/agent/join/|/v1/agent/join/x|-|agent:n1:write|
            PUT|/v1/agent/leave|/v1/agent/leave|-|agent:n1:write|
            PUT|/v1/agent/reload|/v1/agent/reload|-|agent:n1:write|
            PUT|/v1/agent/force-leave/|/v1/agent/force-leave/x|-|operator::write|
            PUT|/v1/agent/force-leave/|/v1/agent/force-leave/n1|-|operator::write|
            PUT|/v1/agent/token/|/v1/agent/token/replication|-|agent:n1:write|{"Token":""}
            PUT|/v1/agent/maintenance|/v1/agent/maintenance?enable=false|-|node:n1:write|
            PUT|/v1/agent/maintenance|/v1/agent/maintenance?enable=true|-|node:n1:write|
            GET|/v1/agent/services|/v1/agent/services|api|service:api:read|
            GET|/v1/agent/service/|/v1/agent/service/api|-|service:api:read|
            GET|/v1/agent/service/|/v1/agent/service/api?hash=outdated|-|service:api:read|
            GET|/v1/agent/service/|/v1/agent/service/second|-|service:db:read|
            GET|/v1/agent/services|/v1/agent/services|second|service:db:read|
            GET|/v1/agent/health/service/id/|/v1/agent/health/service/id/second?format=text|-|service:db:read|
            GET|/v1/agent/health/service/id/|/v1/agent/health/service/id/api|-|service:api:read|
            GET|/v1/agent/health/service/name/|/v1/agent/health/service/name/api|-|service:api:read|
            PUT|/v1/agent/service/register|/v1/agent/service/register|-|service:api:write service:api2:write|{"ID":"api","Name":"api2"}
            PUT|/v1/agent/service/register|/v1/agent/service/register|-|service:new:write|{"ID":"x","Name":"new"}
            PUT|/v1/agent/service/register|/v1/agent/service/register|-|service:new:write service:consul:write|{"ID":"Consul","Name":"new"}
            PUT|/v1/agent/service/register|/v1/agent/service/register|-|service:new:write service:db:write|{"Name":"new","Kind":"connect-proxy","Proxy":{"DestinationServiceName":"db"}}
            PUT|/v1/agent/service/register|/v1/agent/service/register|-|service:db:write node:n1:write|{"ID":"second","Name":"db","Checks":[{"CheckID":"e","TTL":"1h"},{"CheckID":"taken","TTL":"1h"}]}
            PUT|/v1/agent/service/maintenance/|/v1/agent/service/maintenance/second?enable=true|-|service:db:write|
            PUT|/v1/agent/service/deregister/|/v1/agent/service/deregister/second|-|service:db:write|
            PUT|/v1/agent/service/recheck/|/v1/agent/service/recheck/second|-|service:db:write|
            PUT|/v1/agent/service/maintenance/|/v1/agent/service/maintenance/api?enable=false|-|service:api:write|
            PUT|/v1/agent/service/deregister/|/v1/agent/service/deregister/api|-|service:api:write|
            GET|/v1/agent/checks|/v1/agent/checks|service:api|service:api:read|
            GET|/v1/agent/checks|/v1/agent/checks|own|node:n1:read|
            PUT|/v1/agent/check/register|/v1/agent/check/register|-|node:n1:write|{"Name":"c","TTL":"1h"}
            PUT|/v1/agent/check/register|/v1/agent/check/register|-|service:api:write|{"Name":"d","ServiceID":"api","TTL":"1h"}
            PUT|/v1/agent/check/register|/v1/agent/check/register|-|service:api:write node:n1:write|{"Name":"taken","ServiceID":"api","TTL":"1h"}
            PUT|/v1/agent/check/pass/|/v1/agent/check/pass/own|-|node:n1:write|
            PUT|/v1/agent/check/warn/|/v1/agent/check/warn/service:api|-|service:api:write|
            PUT|/v1/agent/check/fail/|/v1/agent/check/fail/own|-|node:n1:write|
            PUT|/v1/agent/check/update/|/v1/agent/check/update/own|-|node:n1:write|{"Status":"passing"}
            PUT|/v1/agent/check/run/|/v1/agent/check/run/own|-|node:n1:write|
            PUT|/v1/agent/check/pass/|/v1/agent/check/pass/service:api|-|service:api:write|
            PUT|/v1/agent/check/warn/|/v1/agent/check/warn/own|-|node:n1:write|
            PUT|/v1/agent/check/fail/|/v1/agent/check/fail/service:api|-|service:api:write|
            PUT|/v1/agent/check/update/|/v1/agent/check/update/service:api|-|service:api:write|{"Status":"passing"}
            PUT|/v1/agent/check/run/|/v1/agent/check/run/service:api|-|service:api:write|
            PUT|/v1/agent/check/fail/|/v1/agent/check/fail/SERVICE:API|-|service:api:write|
            PUT|/v1/agent/service/deregister/|/v1/agent/service/deregister/API|-|service:api:write|
            PUT|/v1/agent/check/deregister/|/v1/agent/check/deregister/OWN|-|node:n1:write|
            PUT|/v1/agent/check/deregister/|/v1/agent/check/deregister/service:api|-|service:api:write|
            PUT|/v1/event/fire/|/v1/event/fire/deploy|-|event:deploy:write|
            GET|/v1/event/list|/v1/event/list|deploy|event:deploy:read|
            GET|/v1/event/list|/v1/event/list?name=deploy|deploy|event:deploy:read|
            GET|/v1/peerings|/v1/peerings|-||
            GET|/v1/config/|/v1/config/x|-||
            PUT|/v1/config|/v1/config|-||{}
            DELETE|/v1/config/|/v1/config/x/y|-||
            GET|/v1/agent/ready|/v1/agent/ready|-||
            GET|/v1/coordinate/datacenters|/v1/coordinate/datacenters|-||
            GET|/v1/coordinate/nodes|/v1/coordinate/nodes|-||
            GET|/v1/coordinate/node/|/v1/coordinate/node/node1|-||
            PUT|/v1/coordinate/update|/v1/coordinate/update|-|node:node1:write|{"Node":"node1"}
            GET|/debug/pprof/|/debug/pprof/x|-|operator::read|
            """;

    private static final String NONE = "cccccccc-1111-2222-3333-444444444444";

    private record Case(String method, String route, String target, String shows, List<String> needs, byte[] body) {
        static Case of(String line) {
            String[] parts = line.split("\\|", 6);
            List<String> needs = parts[4].isEmpty() ? List.of() : List.of(parts[4].split(" "));
            String shows = parts[3].equals("-") ? "" : parts[3];
            return new Case(parts[0], parts[1], parts[2], shows, needs, parts[5].getBytes(UTF_8));
        }

        @Override
        public String toString() {
            return method + " " + target + " " + new String(body, UTF_8);
        }
    }

    @TempDir
    Path dir;

    private final Map<String, String> secrets = new HashMap<>();
    private SingleServer single;
    private Server server;
    private PartitionableClient servers;
    private TestApi api;
    private String session = "";
    private String query = "";

    @BeforeEach
    void open() throws IOException {
        var acl = AclConfig.enabledWith(DefaultPolicy.DENY)
                .withInitialManagement("root")
                .withTrustedMembers(true);
        single = new SingleServer(dir, NONE, acl);
        server = single.server;
        String settings = """
                {"acl": {"enabled": true, "default_policy": "deny"}, "enable_debug": true,
                 "services": [{"name": "api", "check": {"ttl": "1h"}}],
                 "checks": [{"id": "own", "name": "own", "ttl": "1h"}]}
                """;
        AgentConfig checked = TestApi.config(settings);
        servers = new PartitionableClient(server);
        api = new TestApi(checked, servers);
        api.http.start();
        await().untilAsserted(() ->
                assertThat(send("root", "GET", "/v1/acl/tokens", "").status()).isEqualTo(200));
    }

    /** A server client whose connection the test can cut. */
    private static class PartitionableClient implements ServerClient {
        private final ServerClient serverClient;
        private final Set<Future<ApiResponse>> pending = ConcurrentHashMap.newKeySet();
        private volatile boolean cut;

        /** Whether to simulate a leader that does not have ACLs enabled yet. */
        private volatile boolean aclDisabled;

        /** The number of non-blocking token resolutions. */
        final AtomicInteger resolutionCount = new AtomicInteger();

        PartitionableClient(ServerClient serverClient) {
            this.serverClient = serverClient;
        }

        void cut(boolean now) {
            cut = now;
            if (now) {
                pending.forEach(read -> read.cancel(true));
            }
        }

        @Override
        public ApiResponse call(ServerRequest request) throws InterruptedException {
            if (cut) {
                throw ApiException.noLeader();
            }
            if (request.route() == AclEndpoint.GRANT && request.minIndex() == 0) {
                resolutionCount.incrementAndGet();
            }
            if (aclDisabled && request.route() == AclEndpoint.GRANT) {
                throw new ApiException(ApiException.Kind.ACL_DISABLED, "disabled");
            }
            var read = new FutureTask<>(() -> serverClient.call(request));
            pending.add(read);
            if (cut) {
                read.cancel(true);
            }
            Thread.startVirtualThread(read);
            try {
                return read.get();
            } catch (CancellationException e) {
                throw ApiException.noLeader();
            } catch (ExecutionException e) {
                throw ApiException.of(e);
            } finally {
                read.cancel(true);
                pending.remove(read);
            }
        }

        @Override
        public Optional<String> leaderAddress() {
            return serverClient.leaderAddress();
        }

        @Override
        public List<String> peers() {
            return serverClient.peers();
        }
    }

    @AfterEach
    void close() {
        api.close();
        single.close();
    }

    private Wire.Response send(String secret, String method, String target, String body) throws IOException {
        byte[] bytes = body.isEmpty() ? null : body.getBytes(UTF_8);
        return secret.isEmpty()
                ? api.send(method, target, bytes)
                : api.send(method, target, bytes, "X-Consul-Token: " + secret);
    }

    private JsonNode sendAsRoot(String method, String target, String body) throws IOException {
        var response = send("root", method, target, body);
        assertThat(response.status())
                .as(method + " " + target + " " + response.text())
                .isEqualTo(200);
        return response.body().length == 0 ? Json.tree("{}".getBytes(UTF_8)) : Json.tree(response.body());
    }

    /** Returns the secret of a token that has exactly the given rules. */
    private String token(String rules) throws IOException {
        String known = secrets.get(rules);
        if (known != null) {
            return known;
        }
        String name = "p" + secrets.size();
        var policy = Json.mapper().createObjectNode().put("Name", name).put("Rules", rules);
        sendAsRoot("PUT", "/v1/acl/policy", policy.toString());
        String tokenBody = "{\"Policies\":[{\"Name\":\"" + name + "\"}]}";
        String secret =
                sendAsRoot("PUT", "/v1/acl/token", tokenBody).path("SecretID").asString();
        secrets.put(rules, secret);
        return secret;
    }

    private static String rule(String need) {
        return PermissionProbes.sufficient(List.of(need)).getFirst();
    }

    private void populate() throws IOException {
        sendAsRoot("PUT", "/v1/catalog/register", """
                {"Node": "node1", "Address": "x", "Service": {"Service": "web", "Port": 80},
                 "Checks": [{"CheckID": "web-check", "ServiceID": "web", "Status": "passing"}]}
                """);
        sendAsRoot("PUT", "/v1/kv/app/a", "1");
        // The node has no agent, so a serfHealth check would turn critical after a minute.
        String withoutChecks = "{\"Node\":\"node1\",\"Checks\":[]}";
        session = sendAsRoot("PUT", "/v1/session/create", withoutChecks)
                .path("ID")
                .asString();
        String find = "{\"Name\":\"find\",\"Service\":{\"Service\":\"web\"}}";
        query = "";
        for (JsonNode each : sendAsRoot("GET", "/v1/query", "")) {
            query = each.path("Name").asString().equals("find")
                    ? each.path("ID").asString()
                    : query;
        }
        query = query.isEmpty()
                ? sendAsRoot("POST", "/v1/query", find).path("ID").asString()
                : query;
        sendAsRoot("PUT", "/v1/agent/service/register", "{\"Name\":\"api\",\"Check\":{\"TTL\":\"1h\"}}");
        sendAsRoot("PUT", "/v1/agent/service/register", "{\"ID\":\"second\",\"Name\":\"db\"}");
        // A service's check with the ID "taken" is renamed, and then replaces a check of the node.
        for (String id : List.of("own", "taken", "taken@api", "taken@second")) {
            sendAsRoot("PUT", "/v1/agent/check/register", "{\"Name\":\"%s\",\"TTL\":\"1h\"}".formatted(id));
        }
    }

    private boolean isGranted(Case testCase, String secret) throws IOException {
        String target = testCase.target()
                .replace("{session}", session)
                .replace("{query}", query)
                .replace("{none}", NONE);
        var response = send(secret, testCase.method(), target, new String(testCase.body(), UTF_8));
        for (String id : List.of(session, query)) {
            if (response.status() == 403 && !target.contains(id)) {
                assertThat(response.text()).as("denial of %s", testCase).doesNotContain(id);
            }
        }
        return !response.text().contains("Permission denied: token")
                && !response.text().contains("Permission denied: anonymous")
                && response.text().contains(testCase.shows());
    }

    @Test
    void eachRouteRequiresExactlyItsPermissions() throws IOException {
        List<Case> cases = CASES.lines().map(Case::of).toList();
        var covered = new TreeSet<String>();
        cases.forEach(each -> covered.add(each.method() + " " + each.route()));
        var served = new TreeSet<String>();
        api.http.routes().all().stream()
                .filter(route -> !route.path().contains("/connect/"))
                .forEach(route -> served.add(route.method() + " " + route.path()));
        covered.removeIf(route -> route.contains("/connect/"));
        assertThat(covered).isEqualTo(served);

        populate();
        sendAsRoot("PUT", "/v1/event/fire/other", "");
        sendAsRoot("PUT", "/v1/event/fire/deploy", "");
        var failures = new ArrayList<String>();
        for (Case each : cases) {
            if (!each.needs().isEmpty() && isGranted(each, "")) {
                failures.add(each + ": granted without a token");
            }
            for (var policy : PermissionProbes.insufficient(each.needs()).entrySet()) {
                if (isGranted(each, token(policy.getValue()))) {
                    failures.add(each + ": granted despite " + policy.getKey());
                }
            }
        }
        for (Case each : cases) {
            for (String rules : PermissionProbes.sufficient(each.needs())) {
                if (!isGranted(each, token(rules))) {
                    failures.add(each + ": denied with " + rules);
                }
                if (each.method().equals("DELETE") || each.target().matches(".*(register|destroy|txn).*")) {
                    populate();
                }
            }
        }
        assertThat(failures).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"DestinationServiceName", "destination_service_name"})
    void proxyRequiresWritePermissionOnItsDestination(String field) throws IOException {
        String secret = token(rule("service:proxy:write") + rule("service:db:read") + rule("node:n2:write"));
        String fields = "\"Kind\": \"connect-proxy\", \"Proxy\": {\"%s\": \"db\"}".formatted(field);
        String service = "{\"Service\": \"proxy\", %s}".formatted(fields);
        Map<String, String> requests = Map.of(
                "/v1/agent/service/register", "{\"Name\": \"proxy\", %s}".formatted(fields),
                "/v1/catalog/register", "{\"Node\": \"n2\", \"Address\": \"x\", \"Service\": %s}".formatted(service),
                "/v1/txn",
                        "[{\"Service\": {\"Verb\": \"set\", \"Node\": \"n2\", \"Service\": %s}}]".formatted(service));

        for (var request : requests.entrySet()) {
            assertThat(send(secret, "PUT", request.getKey(), request.getValue()).text())
                    .as(request.getKey())
                    .containsPattern("lacks permission 'service:write' on .{1,2}db");
        }
    }

    @Test
    void requestForSharedCheckIdChangesOnlyWritableCheck() throws IOException {
        String service = "{\"Name\":\"%s\",\"Check\":{\"CheckID\":\"shared\",\"TTL\":\"1h\"}}";
        sendAsRoot("PUT", "/v1/agent/service/register", service.formatted("a"));
        sendAsRoot("PUT", "/v1/agent/service/register", service.formatted("b"));
        String secret = token(rule("service:a:read") + rule("service:b:write"));

        send(secret, "PUT", "/v1/agent/check/pass/shared", "");
        JsonNode checks = sendAsRoot("GET", "/v1/agent/checks", "");
        assertThat(checks.at("/shared/Status").asString()).isEqualTo("critical");
        assertThat(checks.at("/shared@b/Status").asString()).isEqualTo("passing");

        send(secret, "PUT", "/v1/agent/check/deregister/shared", "");
        assertThat(sendAsRoot("GET", "/v1/agent/checks", "").propertyNames())
                .contains("shared")
                .doesNotContain("shared@b");
    }

    @Test
    void tokenKeepsTheCaseOfItsIds() throws IOException {
        String accessor = "AAAAAAAA-8B86-4011-B42D-00C04FC964FF";
        String secret = "6F9619FF-8B86-4011-B42D-00C04FC964FF";
        String body = "{\"AccessorID\": \"%s\", \"SecretID\": \"%s\"}".formatted(accessor, secret);
        String path = "/v1/acl/token/" + accessor.toLowerCase(Locale.ROOT);
        sendAsRoot("PUT", "/v1/acl/token", body);
        sendAsRoot("PUT", path, body);

        assertThat(send(secret, "GET", "/v1/acl/token/self", "").text()).contains(accessor, secret);
        assertThat(send(secret.toLowerCase(Locale.ROOT), "GET", "/v1/acl/token/self", "")
                        .status())
                .isEqualTo(403);
        assertThat(send("root", "PUT", "/v1/acl/token", body.toLowerCase(Locale.ROOT))
                        .text())
                .contains("AccessorID is already in use");

        sendAsRoot("DELETE", "/v1/acl/token/" + accessor, "");
        assertThat(send(secret, "GET", "/v1/acl/token/self", "").status()).isEqualTo(403);
    }

    @Test
    void aliasCheckShowsOnlyOutputThatItsTokenMayRead() throws IOException {
        String limited = token(rule("service:web:write"));
        String reader = token(rule("service:web:write") + rule("service:hidden:read") + rule("node:far:read"));
        sendAsRoot("PUT", "/v1/agent/check/pass/own", "");
        // Register the service with the management token. Alias checks on this service must not inherit that token.
        sendAsRoot("PUT", "/v1/agent/service/register", "{\"Name\": \"web\"}");
        sendAsRoot("PUT", "/v1/catalog/register", """
                {"Node": "far", "Address": "x", "Service": {"Service": "hidden"},
                 "Check": {"CheckID": "c", "ServiceID": "hidden", "Status": "warning", "Output": "password"}}
                """);
        String alias =
                "{\"Name\": \"%s\", \"ServiceID\": \"web\", \"AliasNode\": \"%s\", \"AliasService\": \"hidden\"}";
        for (var caller : Map.of("limited", limited, "reader", reader).entrySet()) {
            for (String node : List.of("n1", "far")) {
                String body = alias.formatted(caller.getKey() + "-" + node, node);
                assertThat(send(caller.getValue(), "PUT", "/v1/agent/check/register", body)
                                .status())
                        .isEqualTo(200);
            }
        }
        send(limited, "PUT", "/v1/agent/service/register", """
                {"ID": "web2", "Name": "web", "Check": {"CheckID": "limited-node", "AliasNode": "n1"}}
                """);
        // Register the target service last, so that the alias checks that refer to it are created before it exists.
        sendAsRoot("PUT", "/v1/agent/service/register", "{\"Name\": \"hidden\", \"Check\": {\"TTL\": \"1h\"}}");
        sendAsRoot("PUT", "/v1/agent/check/warn/service:hidden?note=password", "");

        await().untilAsserted(() -> {
            JsonNode checks = sendAsRoot("GET", "/v1/agent/checks", "");
            assertThat(checks.at("/reader-n1/Output").asString()).endsWith("password");
            assertThat(checks.at("/reader-far/Output").asString()).endsWith("password");
            assertThat(checks.at("/limited-n1/Status").asString()).isEqualTo("warning");
            assertThat(checks.at("/limited-n1/Output").asString()).contains("no permission");
            assertThat(checks.at("/limited-far/Output").asString()).contains("could not be found", "node:read");
        });
        sendAsRoot("PUT", "/v1/agent/check/fail/own?note=password", "");
        assertThat(sendAsRoot("GET", "/v1/agent/checks", "")
                        .at("/limited-node/Output")
                        .asString())
                .contains("no permission");
    }

    @Test
    void clientAgentLearnsAclStatusAndForwardsTokens() throws IOException {
        AgentConfig ofServer = TestApi.config("{}");
        var node = TestConfigs.with(ofServer.node(), "server", false);
        AgentConfig config = TestConfigs.with(ofServer, "node", node);
        try (var client = new TestApi(config, servers)) {
            client.http.start();
            await().untilAsserted(() ->
                    assertThat(client.send("GET", "/v1/agent/self").status()).isEqualTo(403));
            awaitWakeUp()
                    .untilAsserted(
                            () -> assertThat(client.tokens.isAclEnabled()).isTrue());
        }
        var sent = new ConcurrentLinkedQueue<String>();
        var silent = new PartitionableClient(server) {
            @Override
            public ApiResponse call(ServerRequest request) throws InterruptedException {
                if (request.isWrite()) {
                    sent.add(request.token());
                    return ApiResponse.json(Json.write(true));
                }
                new Semaphore(0).acquire();
                throw new AssertionError();
            }
        };
        try (var client = new TestApi(config, silent)) {
            client.http.start();
            byte[] early = "{\"Name\":\"early\"}".getBytes(UTF_8);
            client.send("PUT", "/v1/agent/service/register", early, "X-Consul-Token: its-own");
            await().until(() -> sent.contains("its-own"));
        }
    }

    @Test
    void cachesPermissionsDuringOutageAndRevokesImmediately() throws IOException {
        String self = "/v1/agent/self";
        String created = "{\"Name\":\"observer\",\"Rules\":\"agent_prefix \\\"\\\" { policy = \\\"read\\\" }\"}";
        sendAsRoot("PUT", "/v1/acl/policy", created);
        JsonNode token = sendAsRoot("PUT", "/v1/acl/token", "{\"Policies\":[{\"Name\":\"observer\"}]}");
        String secret = token.path("SecretID").asString();
        assertThat(send(secret, "GET", self, "").status()).isEqualTo(200);

        // The agent notices the outage only if its blocking query for the token has started.
        await().until(() -> !servers.pending.isEmpty());
        servers.cut(true);
        assertThat(send(secret, "GET", self, "").status()).isEqualTo(200);
        assertThat(send("unknown", "GET", self, "").status()).isEqualTo(500);
        int before = servers.resolutionCount.get();
        servers.cut(false);
        // After the outage, the agent resolves the token again, because the default policy may have changed.
        awaitWakeUp().until(() -> servers.resolutionCount.get() > before);
        // Change the token's policy. The agent sees this change only if its blocking query for the token has resumed.
        String policy =
                sendAsRoot("GET", "/v1/acl/policy/name/observer", "").path("ID").asString();
        sendAsRoot("PUT", "/v1/acl/policy/" + policy, "{\"Name\":\"observer\",\"Rules\":\"\"}");
        awaitWakeUp()
                .untilAsserted(
                        () -> assertThat(send(secret, "GET", self, "").status()).isEqualTo(403));
        sendAsRoot("PUT", "/v1/acl/policy/" + policy, created);
        awaitWakeUp()
                .untilAsserted(
                        () -> assertThat(send(secret, "GET", self, "").status()).isEqualTo(200));

        try (Wire log = api.wire()) {
            log.request("GET", "/v1/agent/monitor", null, "X-Consul-Token: " + secret);
            await().until(() -> !api.taps.isEmpty());
            api.taps.getFirst().accept("seen");
            // Read the line before deleting the token, because the agent checks the permission when it sends a line.
            log.readHeaders();
            assertThat(new String(log.chunk(), UTF_8)).isEqualTo("seen");
            sendAsRoot("DELETE", "/v1/acl/token/" + token.path("AccessorID").asString(), "");
            awaitWakeUp()
                    .untilAsserted(() ->
                            assertThat(send(secret, "GET", self, "").status()).isEqualTo(403));
            api.taps.forEach(tap -> tap.accept("hidden"));
            assertThat(log.chunk())
                    .as("the stream ends without the hidden line")
                    .isEmpty();
        }
    }

    /** A client that keeps sending unknown tokens must not lock out other clients that share its address. */
    @Test
    void unknownTokensDoNotLockOutValidOnes() throws IOException {
        for (int i = 0; i < 200; i++) {
            assertThat(send("unknown" + i, "GET", "/v1/agent/self", "").status())
                    .isEqualTo(403);
        }
        String created = token("agent_prefix \"\" { policy = \"read\" }");
        assertThat(send(created, "GET", "/v1/agent/self", "").status()).isEqualTo(200);
    }

    @Test
    void setsFilteredHeaderWhenResultsAreHidden() throws IOException {
        populate();
        String filtered = "X-Consul-Results-Filtered-By-ACLs";
        String some = token("node_prefix \"\" { policy = \"read\" }");
        String all = token("node_prefix \"\" { policy = \"read\" } service_prefix \"\" { policy = \"read\" }");
        // The second response comes from the cache.
        for (int i = 0; i < 2; i++) {
            for (String path : List.of("/v1/health/service/web", "/v1/catalog/node/node1")) {
                assertThat(send(some, "GET", path, "").header(filtered)).isEqualTo("true");
                assertThat(send(all, "GET", path, "").header(filtered)).isNull();
                assertThat(send("", "GET", path, "").header(filtered)).isNull();
            }
        }
        assertThat(send(some, "GET", "/v1/catalog/nodes", "").header(filtered)).isNull();
    }

    /**
     * The {@code X-Consul-Results-Filtered-By-ACLs} header must not reveal whether a hidden key or service exists.
     * Otherwise any token could discover hidden names by guessing them letter by letter.
     */
    @Test
    void filteredHeaderDoesNotRevealHiddenNames() throws IOException {
        populate();
        String filtered = "X-Consul-Results-Filtered-By-ACLs";
        List<String> tokens = List.of(
                token("key \"other\" { policy = \"read\" }"),
                token("key_prefix \"app/b\" { policy = \"read\" }"),
                token("node_prefix \"\" { policy = \"read\" }"),
                token("service \"x\" { policy = \"read\" }"));
        for (String token : tokens) {
            for (String path : List.of(
                    "/v1/kv/app/%s?recurse",
                    "/v1/kv/app/%s?keys",
                    "/v1/health/service/%s",
                    "/v1/health/checks/%s",
                    "/v1/catalog/service/%s",
                    "/v1/catalog/node/%s",
                    "/v1/catalog/node-services/%s",
                    "/v1/health/node/%s",
                    "/v1/internal/ui/node/%s",
                    "/v1/session/node/%s")) {
                boolean node = path.contains("node");
                String existing = path.contains("/kv/") ? "a" : node ? "node1" : "web";
                if (node && token.equals(tokens.get(2))) {
                    // This token can read all nodes.
                    continue;
                }
                assertThat(send(token, "GET", path.formatted(existing), "").header(filtered))
                        .as(path)
                        .isEqualTo(
                                send(token, "GET", path.formatted("none"), "").header(filtered));
            }
        }
        assertThat(send(tokens.get(1), "GET", "/v1/kv/app/?keys", "").header(filtered))
                .as("part of the prefix is visible")
                .isEqualTo("true");
        assertThat(send(tokens.get(0), "GET", "/v1/kv/app/?keys", "").header(filtered))
                .isNull();
        assertThat(send(tokens.get(1), "GET", "/v1/kv/app/b?keys", "").header(filtered))
                .isNull();
    }

    @Test
    void warnsAboutUnknownTokenButNotAboutMissingPolicy() throws IOException {
        List<String> lines = new CopyOnWriteArrayList<>();
        try (var _ = AgentLog.tap("warn", false, lines::add)) {
            assertThat(send("root", "GET", "/v1/acl/policy/" + NONE, "").text()).isEqualTo("ACL not found");
            assertThat(send("unknown", "GET", "/v1/acl/token/self", "").text()).isEqualTo("ACL not found");
        }
        assertThat(lines)
                .filteredOn(line -> line.contains("unknown ACL token"))
                .noneMatch(line -> line.contains("/v1/acl/policy/"))
                .anyMatch(line -> line.contains("/v1/acl/token/self"));
    }

    @Test
    void appliesDownPolicyWhenServersAreUnreachable() throws IOException {
        for (String policy : List.of("allow", "deny")) {
            String settings = """
                    {"acl": {"enabled": true, "default_policy": "deny", "down_policy": "%s"}}
                    """.formatted(policy);
            int withoutServers = policy.equals("allow") ? 200 : 500;
            try (var agent = new TestApi(TestApi.config(settings), servers)) {
                agent.http.start();
                assertThat(self(agent, "root")).isEqualTo(200);
                assertThat(self(agent, "unknown")).isEqualTo(403);
                servers.cut(true);
                awaitWakeUp()
                        .untilAsserted(() -> assertThat(self(agent, "root")).isEqualTo(withoutServers));
                assertThat(self(agent, "unknown")).as(policy).isEqualTo(withoutServers);
                servers.cut(false);
                awaitWakeUp()
                        .untilAsserted(() -> assertThat(self(agent, "root")).isEqualTo(200));
                awaitWakeUp()
                        .untilAsserted(() -> assertThat(self(agent, "unknown")).isEqualTo(403));
            }
        }
    }

    private static int self(TestApi agent, String secret) throws IOException {
        return agent.send("GET", "/v1/agent/self", "X-Consul-Token: " + secret).status();
    }

    @Test
    void allowsRequestsUntilLeaderEnablesAcls() throws IOException {
        servers.aclDisabled = true;
        assertThat(send("", "GET", "/v1/agent/self", "").status()).isEqualTo(200);
        servers.aclDisabled = false;
        awaitWakeUp()
                .untilAsserted(
                        () -> assertThat(send("", "GET", "/v1/agent/self", "").status())
                                .isEqualTo(403));
    }
}
