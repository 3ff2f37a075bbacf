package registry.server.catalog;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.TestServer;

class CatalogEndpointTest {
    private static final String ID = "40e4a748-2192-161a-0510-9bf59fe950b5";

    @AutoClose
    private final TestServer test = new TestServer();

    private void assertRejected(String registration, String text) {
        assertThatThrownBy(() -> test.register(registration))
                .isInstanceOfSatisfying(
                        ApiException.class, e -> assertThat(e.kind()).isEqualTo(ApiException.Kind.REFUSED))
                .hasMessage(text);
    }

    /** An unsupported field must not be dropped silently. The request must fail with an error that names the field. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "'Check':{'Name':'c','ExposedPort':1}|ExposedPort is set to 1, but this field is not supported; remove the field",
                "'Service':{'Service':'c','PeerName':'p'}|PeerName is set to 'p', but this field is not supported; remove the field",
                "'Namespace':'foo'|Namespace is set to 'foo', but this field is not supported; remove the field",
                "'Nodes':''|json: unknown field 'Nodes'"
            })
    void rejectsUnsupportedFieldByName(String field, String expectedError) {
        String body = "{'Node':'a','Address':'b'," + field + "}";
        var request = ServerRequest.of(CatalogEndpoint.REGISTER, Credential.NONE)
                .withBody(body.replace('\'', '"').getBytes(UTF_8));
        assertThatThrownBy(() -> TestServer.write(test.server, request))
                .hasMessage("Request decode failed: " + expectedError.replace('\'', '"'));
    }

    @Test
    void rejectsSessionCheck() {
        String body =
                "{'Node':'a','Address':'b','Check':{'Name':'s','Definition':{'SessionName':'%s'}}}".replace('\'', '"');
        assertThat(test.register(body.formatted(""))).isTrue();
        assertThatThrownBy(() -> test.register(body.formatted("mine")))
                .hasMessageContaining("session checks are not supported");
    }

    @Test
    void filtersOnCheckDefinition() {
        test.register(
                "{'Node':'a','Address':'b','Checks':[{'Name':'plain'},{'Name':'remote','Definition':{'GRPC':'a:1'}}]}"
                        .replace('\'', '"'));
        assertThat(test.text("GET /v1/health/state/", "any", "filter=Definition.GRPC != \"\""))
                .contains("remote")
                .doesNotContain("plain");
    }

    @Test
    void agentsMayUseReservedNodeMetadata() {
        assertThat(test.register("{\"Node\":\"e1\",\"Address\":\"a\",\"NodeMeta\":{\"consul-network-segment\":\"\"}}"))
                .isTrue();
    }

    @Test
    void preservesLocalityAndSocketPath() {
        String locality = "\"Locality\":{\"Region\":\"eu\",\"Zone\":\"a\"}";
        String registration =
                "{\"Node\":\"e1\",\"Address\":\"a\",%s,\"Service\":{\"Service\":\"x\",\"SocketPath\":\"/run/x\",%s}}"
                        .formatted(locality, locality);
        test.register(registration);
        assertThat(test.text("GET /v1/health/service/", "x"))
                .contains("\"SocketPath\":\"/run/x\"")
                .containsPattern("\"Node\":\\{[^}]+" + Pattern.quote(locality))
                .containsPattern("\"Service\":\\{[^}]+" + Pattern.quote(locality));
        assertThat(test.text("GET /v1/catalog/service/", "x"))
                .contains("\"ServiceSocketPath\":\"/run/x\"", "\"Service" + locality.substring(1));
    }

    @Test
    void reservesNameOfHealthyNode() {
        test.register("""
                {"Node":"n1","Address":"127.0.0.1","ID":"11111111-2222-3333-4444-555555555501",
                 "Checks":[{"CheckID":"serfHealth","Name":"Serf","Status":"passing"}]}\
                """);
        assertRejected(
                "{\"Node\":\"N1\",\"Address\":\"192.168.10.13\",\"ID\":\"50e4a748-2192-161a-0510-9bf59fe950b5\"}",
                "failed inserting node: Error while renaming Node ID: \"50e4a748-2192-161a-0510-9bf59fe950b5\": Node name N1 is reserved by node 11111111-2222-3333-4444-555555555501 with name n1 (127.0.0.1)");
        test.register("""
                {"Node":"n1","Address":"127.0.0.1","ID":"11111111-2222-3333-4444-555555555501",
                 "Checks":[{"CheckID":"serfHealth","Name":"Serf","Status":"critical"}]}\
                """);
        test.register(
                "{\"Node\":\"N1\",\"Address\":\"192.168.10.13\",\"ID\":\"50e4a748-2192-161a-0510-9bf59fe950b5\"}");
        assertThat(test.list("GET /v1/catalog/nodes", "", "Node")).containsExactly("N1");
    }

    @Test
    void looksUpNamesCaseInsensitively() {
        test.register("""
                {"Node":"Foo","Address":"a","ID":"%s","Service":{"ID":"AbC","Service":"Web"},
                 "Checks":[{"Name":"c"}]}\
                """.formatted(ID));
        test.register("{\"Node\":\"FOO\",\"SkipNodeUpdate\":true,\"Service\":{\"ID\":\"abc\",\"Service\":\"web\"}}");
        assertThat(test.list("GET /v1/catalog/service/", "WEB", "ServiceID")).containsExactly("abc");
        assertThat(test.text("GET /v1/catalog/node/", "foo")).contains("\"Node\":\"Foo\"");
        assertThat(test.text("GET /v1/catalog/node/", ID)).contains("\"Node\":\"Foo\"");
        assertThat(test.list("GET /v1/health/node/", "fOO", "Node")).containsExactly("Foo");
        test.register("{\"Node\":\"foo\",\"Address\":\"a\",\"ID\":\"%s\"}".formatted(ID));
        assertThat(test.list("GET /v1/health/node/", "foo", "Node")).containsExactly("foo");
        assertThat(test.list("GET /v1/catalog/nodes", "", "Node")).containsExactly("foo");
    }

    @Test
    void sortsRowsOfNearNodeFirst() {
        for (String name : List.of("a", "b", "c")) {
            test.register("""
                    {"Node":"%s","Address":"a","Service":{"Service":"web"},
                     "Checks":[{"CheckID":"c","ServiceID":"web","Status":"passing"}]}\
                    """.formatted(name));
        }
        List<String> fromB = List.of("b", "a", "c");
        assertThat(test.list("GET /v1/catalog/nodes", "", "Node", "near=B")).isEqualTo(fromB);
        assertThat(test.list("GET /v1/catalog/service/", "web", "Node", "near=b"))
                .isEqualTo(fromB);
        assertThat(test.list("GET /v1/health/service/", "web", "Node/Node", "near=b"))
                .isEqualTo(fromB);
        assertThat(test.list("GET /v1/health/checks/", "web", "Node", "near=b")).isEqualTo(fromB);
        assertThat(test.list("GET /v1/health/state/", "any", "Node", "near=b")).isEqualTo(fromB);
        assertThat(test.list("GET /v1/catalog/nodes", "", "Node", "near=nobody"))
                .containsExactly("a", "b", "c");
    }

    @Test
    void checksFollowServiceRenameAndDeregistration() {
        test.register("""
                {"Node":"n","Address":"a","Service":{"ID":"i","Service":"old","Tags":["t"]},
                 "Checks":[{"Name":"c","ServiceID":"i"}]}\
                """);
        test.register("{\"Node\":\"n\",\"Address\":\"a\",\"Service\":{\"ID\":\"i\",\"Service\":\"new\"}}");
        assertThat(test.list("GET /v1/health/checks/", "old", "CheckID")).isEmpty();
        assertThat(test.list("GET /v1/health/checks/", "new", "CheckID")).containsExactly("c");
        test.deregister("{\"Node\":\"n\",\"ServiceID\":\"I\"}");
        assertThat(test.list("GET /v1/health/node/", "n", "CheckID")).isEmpty();
    }

    /**
     * Prometheus passes a filter to {@code /v1/catalog/services} and scrapes every service in the response, so the
     * response must contain only services that have a matching instance.
     */
    @Test
    void filtersServiceNamesByInstance() {
        test.register(
                "{\"Node\":\"a\",\"Address\":\"1\",\"Service\":{\"Service\":\"web\",\"Tags\":[\"v1\"],\"Port\":80}}");
        test.register(
                "{\"Node\":\"b\",\"Address\":\"1\",\"Service\":{\"Service\":\"web\",\"Tags\":[\"v2\"],\"Port\":81}}");
        test.register("{\"Node\":\"b\",\"Address\":\"1\",\"Service\":{\"Service\":\"db\",\"Port\":1}}");
        assertThat(names("ServicePort == 81")).isEqualTo("{\"web\":[\"v2\"]}");
        assertThat(names("Node == b")).isEqualTo("{\"db\":[],\"web\":[\"v2\"]}");
        assertThat(names("v3 in ServiceTags")).isEqualTo("{}");
        assertThatThrownBy(() -> names("Nope == 1")).hasMessageContaining("Nope");
    }

    private String names(String filter) {
        return test.text("GET /v1/catalog/services", "", "filter=" + filter);
    }

    @Test
    void preservesServiceMeshSettings() {
        String proxy = """
                {"DestinationServiceName":"web","DestinationServiceID":"web1","LocalServicePort":8080,\
                "Config":{"protocol":"","a":0},"Upstreams":[{"DestinationName":"db","LocalBindPort":9191}],\
                "MeshGateway":{"Mode":"local"},"Expose":{}}\
                """;
        test.register("""
                {"Node":"a","Address":"1","Service":{"Kind":"connect-proxy","Service":"web-proxy",\
                "Proxy":%s,"Connect":{"Native":true}}}\
                """.formatted(proxy.replace("\"Expose\":{}", "\"Mode\":\"\"")));
        var shown = Json.tree(test.text("GET /v1/catalog/service/", "web-proxy").getBytes(UTF_8));
        assertThat(shown.at("/0/ServiceKind").stringValue()).isEqualTo("connect-proxy");
        assertThat(shown.at("/0/ServiceProxy")).isEqualTo(Json.tree(proxy.getBytes(UTF_8)));
        assertThat(shown.at("/0/ServiceConnect").toString()).isEqualTo("{\"Native\":true}");
    }

    @Test
    void passingIndexMovesOnlyWhenInstanceStopsBeingCritical() {
        test.register("{\"Node\":\"n\",\"Address\":\"a\",\"Service\":{\"Service\":\"db\"}}");
        long registered = test.consensus.index();
        putCheck("own", "DB", "passing", "first");
        putCheck("own", "db", "passing", "second");
        assertThat(passingIndex()).isEqualTo(registered);

        for (String serviceId : List.of("db", "")) {
            putCheck("other", serviceId, "critical", "");
            assertThat(passingIndex()).isZero();
            putCheck("other", serviceId, "warning", "");
            long recovered = test.consensus.index();
            assertThat(passingIndex()).isEqualTo(recovered);
            putCheck("other", serviceId, "passing", "");
            assertThat(passingIndex()).isEqualTo(recovered);

            // Removing a critical check also makes the instance passing. For example, a critical
            // check is removed when maintenance mode ends.
            putCheck("other", serviceId, "critical", "");
            test.deregister("{\"Node\":\"n\",\"CheckID\":\"other\"}");
            assertThat(passingIndex()).isEqualTo(test.consensus.index());
        }
        assertThat(test.text("GET /v1/health/service/", "db")).doesNotContain("PassingIndex");
    }

    private void putCheck(String id, String serviceId, String status, String output) {
        test.register("""
                {"Node":"n","SkipNodeUpdate":true,
                 "Checks":[{"Name":"%s","ServiceID":"%s","Status":"%s","Output":"%s"}]}
                """.formatted(id, serviceId, status, output));
    }

    private long passingIndex() {
        return Long.parseLong(test.list("GET /v1/health/service/", "db", "PassingIndex", "passing-index")
                .getFirst());
    }

    @Test
    void findsNodeByUniqueIdPrefixOfAtLeastEightCharacters() {
        String node = "{\"Node\":\"%s\",\"Address\":\"a\",\"ID\":\"%s\"}";
        test.register(node.formatted("first", ID));
        assertThat(test.text("GET /v1/catalog/node/", "40E4A748")).contains("\"Node\":\"first\"");
        assertThat(test.text("GET /v1/catalog/node/", "40e4a74")).isEqualTo("null");

        test.register(node.formatted("second", "40e4a748-ffff-161a-0510-9bf59fe950b5"));
        assertThat(test.text("GET /v1/catalog/node/", "40e4a748")).isEqualTo("null");
        assertThat(test.text("GET /v1/catalog/node/", "40e4a748-f")).contains("\"Node\":\"second\"");

        test.register(node.formatted("40e4a748-f", ""));
        assertThat(test.text("GET /v1/catalog/node/", "40e4a748-f"))
                .as("a name takes precedence")
                .contains("\"Node\":\"40e4a748-f\"");
    }
}
