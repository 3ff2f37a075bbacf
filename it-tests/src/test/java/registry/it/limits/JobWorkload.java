package registry.it.limits;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import registry.api.json.Json;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import tools.jackson.databind.JsonNode;

/**
 * Short-lived jobs, as Nomad and Vault create them. Each job has its own policy, token, services, node, key and
 * prepared query. It uses and deletes all of them, and no name is ever reused. This class is not thread-safe.
 */
final class JobWorkload {
    /** The tag of the services that {@code registry-haproxy} should publish. */
    static final String PUBLISHED_TAG = "public";

    /** One in this many jobs is published. Each causes a reload, and reloads are rate-limited. */
    private static final int JOBS_PER_PUBLISHED = 30;

    private static final int CONCURRENT_JOBS = 4;

    /** The size of the policy that all jobs share. It makes each leaked token easy to measure. */
    private static final int SHARED_RULES = 1_000;

    private record Job(String name, Node agent, String policy, String accessor, String secret, String query) {}

    private final List<Node> nodes;
    private final Deque<Job> running = new ArrayDeque<>();

    /** Creates the shared policy. The cluster's clients must have a management token. */
    JobWorkload(Cluster cluster) throws IOException, InterruptedException {
        nodes = cluster.nodes();
        createPolicy(
                nodes.getFirst(),
                "jobs",
                IntStream.range(0, SHARED_RULES)
                        .mapToObj("key_prefix \"config/app-%d/\" { policy = \"read\" }"::formatted)
                        .collect(Collectors.joining("\n", "node_prefix \"\" { policy = \"read\" }\n", "")));
    }

    /** Starts a job, and stops the oldest one. Throws an {@link AssertionError} on a rejection. */
    void next(int number) throws IOException, InterruptedException {
        running.add(start(number));
        if (running.size() > CONCURRENT_JOBS) {
            stop(running.remove());
        }
    }

    private Job start(int number) throws IOException, InterruptedException {
        String name = "job-" + number;
        Node agent = nodes.get(number % nodes.size());
        String policy = createPolicy(agent, name, """
                        service "%1$s" { policy = "write" }
                        node "%1$s" { policy = "write" }
                        key "%1$s" { policy = "write" }
                        query "%1$s" { policy = "write" }
                        """.formatted(name));
        JsonNode token = agent.putJson(
                "/v1/acl/token", "{\"Policies\": [{\"Name\": \"jobs\"}, {\"Name\": \"%s\"}]}".formatted(name));
        String secret = token.path("SecretID").asString();
        String tag = number % JOBS_PER_PUBLISHED == 0 ? PUBLISHED_TAG : "private";
        send(agent, secret, "PUT /v1/agent/service/register", """
                {"Name": "%s", "Tags": ["%s"], "Port": 1, "Check": {"TTL": "1h", "Status": "passing"}}
                """.formatted(name, tag));
        send(agent, secret, "PUT /v1/catalog/register", """
                {"Node": "%1$s", "Address": "127.0.0.1", "Service": {"Service": "%1$s", "Port": 1}}
                """.formatted(name));
        send(agent, secret, "PUT /v1/kv/" + name, name);
        Response query = send(
                agent,
                secret,
                "POST /v1/query",
                "{\"Name\": \"%1$s\", \"Service\": {\"Service\": \"%1$s\"}}".formatted(name));
        for (String path : List.of("kv/%s", "health/service/%s", "query/%s/execute")) {
            assertThat(send(agent, secret, "GET /v1/" + path.formatted(name), "")
                            .text())
                    .contains(name);
        }
        send(agent, secret, "GET /v1/catalog/service/" + name + "?cached", "");
        return new Job(
                name,
                agent,
                policy,
                token.path("AccessorID").asString(),
                secret,
                Json.tree(query.body()).path("ID").asString());
    }

    private static void stop(Job job) throws IOException, InterruptedException {
        Node agent = job.agent();
        send(agent, job.secret(), "DELETE /v1/query/" + job.query(), "");
        send(agent, job.secret(), "DELETE /v1/kv/" + job.name(), "");
        send(agent, job.secret(), "PUT /v1/agent/service/deregister/" + job.name(), "");
        // An instance that is removed together with its node would be a problem for a day.
        for (String service : List.of(job.name(), "")) {
            send(
                    agent,
                    job.secret(),
                    "PUT /v1/catalog/deregister",
                    "{\"Node\": \"%s\", \"ServiceID\": \"%s\"}".formatted(job.name(), service));
        }
        for (String path : List.of("token/" + job.accessor(), "policy/" + job.policy())) {
            Response response = agent.send("DELETE", "/v1/acl/" + path, "");
            assertThat(response.status())
                    .as("DELETE %s: %s", path, response.text())
                    .isEqualTo(200);
        }
    }

    private static String createPolicy(Node agent, String name, String rules) throws IOException, InterruptedException {
        String body = Json.mapper().writeValueAsString(Map.of("Name", name, "Rules", rules));
        return agent.putJson("/v1/acl/policy", body).path("ID").asString();
    }

    private static Response send(Node agent, String secret, String request, String body)
            throws IOException, InterruptedException {
        String[] parts = request.split(" ");
        Response response = agent.sendAs(secret, parts[0], parts[1], body);
        assertThat(response.status()).as("%s: %s", request, response.text()).isEqualTo(200);
        return response;
    }
}
