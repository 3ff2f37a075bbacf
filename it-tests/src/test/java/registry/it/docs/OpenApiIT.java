package registry.it.docs;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import com.networknt.schema.InputFormat;
import com.networknt.schema.SchemaRegistry;
import com.networknt.schema.SpecificationVersion;
import io.swagger.v3.parser.OpenAPIV3Parser;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import registry.common.client.RegistryClient;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.OpenApi;
import registry.it.fixture.OpenApi.Operation;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.node.MissingNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Tests that the OpenAPI document is valid, and that a real server's requests and responses conform to the document.
 */
final class OpenApiIT {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final Pattern VARIABLE = Pattern.compile("\\{([\\w-]+)}");
    private static final String JSON_SCHEMA = "/content/application~1json/schema";

    /**
     * The write requests that the test sends first, so that the read requests have data to return. Each line has five
     * columns: the operation ID, the expected status, the query string, the request body, and an optional assignment.
     * An assignment such as {@code session=ID} stores the response field {@code ID} in the variable {@code session} for
     * later requests.
     */
    private static final String WRITES = """
            agentServiceRegister | 200 | | {"Name":"web","Port":80,"Tags":["v1"],"Meta":{"a":"b"},"Locality":{"Region":"r"},"TaggedAddresses":{"wan":{"Address":"10.0.0.1","Port":80}},"Check":{"CheckID":"ttl","TTL":"1h","Status":"passing"}} |
            agentServiceRegister | 200 | | {"Name":"db","Check":{"HTTP":"http://127.0.0.1:1/","Interval":"1h","Timeout":"1s"}} |
            agentServiceRegister | 200 | | {"Name":"web","ID":"proxy","Kind":"connect-proxy","SocketPath":"/run/web","Proxy":{"DestinationServiceName":"db"},"Connect":{"Native":true}} |
            agentCheckRegister | 200 | | {"Name":"disk","TTL":"1h","Status":"passing"} |
            catalogRegister | 200 | | {"Node":"external","Address":"10.0.0.9","Service":{"Service":"web"},"Check":{"Name":"ping","Status":"warning","Definition":{"TCP":"10.0.0.9:80","Interval":"10s"}}} |
            healthHaproxy | 200 | ?node=n1&instance=web | |
            catalogDeregister | 200 | | {"Node":"absent"} |
            sessionCreate | 200 | | {"TTL":"1h","LockDelay":"1s","ServiceChecks":[{"ID":"ttl"}]} | session=ID
            sessionRenew | 200 | | |
            kvPut | 200 | ?acquire={session} | 1 |
            txn | 200 | | [{"KV":{"Verb":"set","Key":"empty"}},{"Node":{"Verb":"get","Node":{"Node":"n1"}}},{"Service":{"Verb":"get","Node":"n1","Service":{"ID":"web"}}},{"Check":{"Verb":"get","Check":{"Node":"n1","CheckID":"ttl"}}}] |
            txn | 200 | | [{"KV":{"Verb":"get","Key":"empty"}}] |
            txn | 409 | | [{"KV":{"Verb":"get","Key":"absent"}}] |
            eventFire | 200 | | |
            queryCreate | 200 | | {"Name":"q","Service":{"Service":"web"}} | query=ID
            autopilotConfigure | 200 | | {"CleanupDeadServers":true,"LastContactThreshold":"1s"} |
            aclPolicyCreate | 200 | | {"Name":"sample","Rules":"operator = \\"read\\"","Datacenters":["dc1"]} | policy=ID
            aclPolicyUpdate | 200 | | {"Name":"sample","Rules":"operator = \\"write\\""} |
            aclRoleCreate | 200 | | {"Name":"sample"} | role=ID
            aclRoleUpdate | 200 | | {"Name":"sample","Policies":[{"Name":"sample"}],"TemplatedPolicies":[{"TemplateName":"builtin/node","TemplateVariables":{"name":"n1"}}]} |
            aclTokenCreate | 200 | | {"ExpirationTTL":"1h"} | accessor=AccessorID
            aclTokenUpdate | 200 | | {"Roles":[{"Name":"sample"}],"ServiceIdentities":[{"ServiceName":"web"}],"NodeIdentities":[{"NodeName":"n1","Datacenter":"dc1"}]} |
            aclTokenClone | 200 | | {"Description":"clone"} |
            aclAuthMethodCreate | 200 | | {"Name":"sample","Type":"jwt","Config":{"JWKSURL":"http://127.0.0.1:1/"}} |
            aclAuthMethodUpdate | 200 | | {"MaxTokenTTL":"1h","TokenLocality":"local","Config":{"JWKSURL":"http://127.0.0.1:1/","BoundAudiences":["a"],"ClaimMappings":{"sub":"sub"},"ClockSkewLeeway":"5s"}} |
            aclBindingRuleCreate | 200 | | {"AuthMethod":"sample","BindType":"service","BindName":"web"} | binding-rule=ID
            aclBindingRuleUpdate | 200 | | {"BindType":"templated-policy","BindName":"builtin/service","BindVars":{"name":"web"}} |
            aclLogin | 403 | | {"AuthMethod":"sample","BearerToken":"invalid","Meta":{"a":"b"}} |
            aclTemplatedPolicyPreview | 200 | | {"name":"web"} |
            aclAuthorize | 200 | | [{"Resource":"key","Segment":"k","Access":"read"}] |
            """;

    private static final String DELETES = """
            kvDelete | 200 | | |
            sessionDestroy | 200 | | |
            aclBindingRuleDelete | 200 | | |
            aclAuthMethodDelete | 200 | | |
            aclTokenDelete | 200 | | |
            aclRoleDelete | 200 | | |
            aclPolicyDelete | 200 | | |
            """;

    private final OpenApi api;
    private final JsonNode closedSchemas;
    private final Map<String, String> variables = new HashMap<>(Map.of(
            "service",
            "web",
            "node",
            "n1",
            "state",
            "any",
            "name",
            "sample",
            "key",
            "k",
            "template",
            "builtin/service"));
    private final Set<String> violations = new TreeSet<>();
    private final Set<String> succeeded = new HashSet<>();

    OpenApiIT() throws IOException {
        api = OpenApi.read(Path.of(".."));
        closedSchemas = closed(api.root().at("/components/schemas"));
    }

    @Test
    void documentIsValidOpenApi() {
        assertThat(new OpenAPIV3Parser().readContents(api.text()).getMessages()).isEmpty();
        assertThat(api.root().findValuesAsString("$ref"))
                .as("references without a target")
                .filteredOn(reference -> api.root().at(reference.substring(1)).isMissingNode())
                .isEmpty();
        assertThat(api.operations())
                .extracting(Operation::tag)
                .isSubsetOf(api.root().get("tags").findValuesAsString("name"));
    }

    @Test
    @RequiresPrograms("curl")
    void realRequestsAndResponsesMatchTheirSchemas() throws Exception {
        try (AgentProcess agent = AgentProcess.agent()
                .denyByDefault("initial_management", "root")
                .with("acl_agent_token", "root")
                .with("encrypt", "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=")
                .start()) {
            RegistryClient client = agent.client();
            await().until(() ->
                    client.get("/v1/operator/autopilot/health", WAIT_TIMEOUT).isOk());
            send(client, WRITES);
            assertEachSecuritySchemeIsAccepted(client);
            readEverything(client);
            send(client, DELETES);

            // Repeat the reads with names that do not exist, to validate responses that contain nulls and empty lists.
            variables.putAll(Map.of("service", "absent", "node", "absent", "name", "absent"));
            readEverything(client);
        }
        assertThat(violations).withFailMessage(String.join("\n", violations)).isEmpty();
        assertThat(api.operations())
                .filteredOn(operation -> operation.method().equals("GET") && hasJsonResponse(operation))
                .extracting(Operation::id)
                .as("every read must succeed once; extend WRITES to create the state that it needs")
                .isSubsetOf(succeeded);
    }

    private void assertEachSecuritySchemeIsAccepted(RegistryClient authorized) throws Exception {
        String path = "/v1/agent/self";
        try (var anonymous = new RegistryClient(authorized.agent(), null)) {
            assertThat(anonymous.get(path, WAIT_TIMEOUT).status()).isEqualTo(403);
        }
        JsonNode schemes = api.root().at("/components/securitySchemes");
        assertThat(schemes).isNotEmpty();
        for (JsonNode scheme : schemes) {
            String name = scheme.path("name").asString();
            String url = authorized.agent() + path;
            List<String> arguments = switch (scheme.path("in").asString()) {
                case "query" -> List.of(url + "?" + name + "=root");
                case "header" -> List.of("-H", name + ": root", url);
                default ->
                    List.of("-H", "Authorization: " + scheme.get("scheme").asString() + " root", url);
            };
            var command = new ArrayList<>(List.of("curl", "-sSf", "--noproxy", "*"));
            command.addAll(arguments);
            assertThat(Launcher.run(command, Map.of(), "").exit())
                    .as("%s", scheme)
                    .isZero();
        }
    }

    private void send(RegistryClient client, String requests) throws Exception {
        for (String line : requests.lines().toList()) {
            String[] columns = line.split(" ?\\| ?", -1);
            Operation operation = api.operations().stream()
                    .filter(each -> each.id().equals(columns[0]))
                    .findFirst()
                    .orElseThrow();
            JsonNode response = call(client, operation, columns[2], columns[3], Set.of(columns[1]));
            if (!columns[4].isEmpty()) {
                String[] variable = columns[4].split("=", -1);
                variables.put(variable[0], response.required(variable[1]).asString());
            }
        }
    }

    private void readEverything(RegistryClient client) throws Exception {
        for (Operation operation : api.operations()) {
            if (operation.method().equals("GET") && hasJsonResponse(operation)) {
                Set<String> documented = new HashSet<>();
                operation.definition().get("responses").propertyNames().forEach(documented::add);
                call(client, operation, "", "", documented);
            }
        }
    }

    private boolean hasJsonResponse(Operation operation) {
        return !api.resolve(operation.definition().at("/responses/200"))
                .at(JSON_SCHEMA)
                .isMissingNode();
    }

    /**
     * Sends a request, asserts that the response has one of the expected statuses, and records any schema violations in
     * the request and response bodies. Returns the parsed response body, or a missing node if the body is empty or is
     * not JSON.
     */
    private JsonNode call(
            RegistryClient client, Operation operation, String query, String body, Set<String> expectedStatuses)
            throws Exception {
        String target = expand(operation.path() + query);
        String request = operation.method() + " " + target;
        JsonNode requestSchema =
                api.resolve(operation.definition().path("requestBody")).at(JSON_SCHEMA);
        if (!requestSchema.isMissingNode()) {
            validate(request + " request", requestSchema, JSON.readTree(body));
        }

        var response = client.send(operation.method(), target, body.getBytes(UTF_8), WAIT_TIMEOUT);
        String status = Integer.toString(response.status());
        assertThat(status).as("%s: %s", request, response.text()).isIn(expectedStatuses);
        if (response.isOk()) {
            succeeded.add(operation.id());
        }
        boolean isJson = response.header("Content-Type").orElse("").startsWith("application/json");
        if (!isJson || response.body().length == 0) {
            return MissingNode.getInstance();
        }
        JsonNode value = JSON.readTree(response.body());
        JsonNode schema =
                api.resolve(operation.definition().at("/responses/" + status)).at(JSON_SCHEMA);
        if (schema.isMissingNode()) {
            violations.add("%s: the JSON body of status %s is not documented".formatted(request, status));
        } else {
            validate(request, schema, value);
        }
        return value;
    }

    /**
     * Replaces each placeholder in a path template with the value of the variable of the same name, or with {@code any}
     * if that variable is not set. The placeholder {@code {id}} instead uses the variable that is named after the
     * preceding resource. For example, {@code /policy/{id}} uses the variable {@code policy}.
     */
    private String expand(String template) {
        String named = template.replaceFirst("/([\\w-]+)/(id/)?\\{id}", "/$1/$2{$1}");
        return VARIABLE.matcher(named).replaceAll(name -> variables.getOrDefault(name.group(1), "any"));
    }

    private void validate(String context, JsonNode schema, JsonNode value) {
        ObjectNode root = (ObjectNode) closed(schema);
        root.putObject("components").set("schemas", closedSchemas);
        SchemaRegistry.withDefaultDialect(SpecificationVersion.DRAFT_2020_12)
                .getSchema(root.toString())
                .validate(value.toString(), InputFormat.JSON)
                .forEach(violation -> violations.add(context + ": " + violation));
    }

    /** Returns a copy of a schema that also rejects undocumented fields. */
    private JsonNode closed(JsonNode schema) {
        JsonNode copy = schema.deepCopy();
        close(copy);
        return copy;
    }

    private void close(JsonNode node) {
        // A closed schema would reject the fields of the other parts of an allOf, so merge the parts.
        if (node instanceof ObjectNode schema && schema.has("allOf")) {
            for (JsonNode included : schema.remove("allOf")) {
                schema.withObjectProperty("properties")
                        .setAll((ObjectNode) closed(api.resolve(included)).get("properties"));
            }
        }
        node.forEach(this::close);
        if (node instanceof ObjectNode schema && schema.has("properties") && !schema.has("additionalProperties")) {
            schema.put("additionalProperties", false);
        }
    }
}
