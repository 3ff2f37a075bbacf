package registry.server.health;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import registry.server.TestServer;

class UiEndpointTest {
    @AutoClose
    private final TestServer test = new TestServer();

    @BeforeEach
    void registerThreeInstancesOnTwoNodes() {
        test.register("""
                {"Node":"h1","Address":"10.0.0.1",
                 "Service":{"ID":"api1","Service":"api","Port":1,"Tags":["blue","x"],
                            "Meta":{"external-source":"nomad"}},
                 "Checks":[{"Name":"node","Status":"passing"},
                           {"Name":"svc","CheckID":"svc1","ServiceID":"api1","Status":"warning"}]}\
                """);
        test.register(
                "{\"Node\":\"h1\",\"Address\":\"10.0.0.1\",\"Service\":{\"ID\":\"api2\",\"Service\":\"api\",\"Tags\":[\"x\",\"y\"]}}");
        test.register("""
                {"Node":"h2","Address":"10.0.0.2","Service":{"Service":"db"},
                 "Checks":[{"Name":"node","Status":"critical"}]}\
                """);
    }

    @Test
    void summarizesServices() {
        assertThat(test.text("GET /v1/internal/ui/services", "")).isEqualTo("""
                        [{"Name":"api","Datacenter":"dc1","Tags":["blue","x","y"],"Nodes":["h1"],\
                        "ExternalSources":["nomad"],"InstanceCount":2,"ChecksPassing":1,"ChecksWarning":1,\
                        "ChecksCritical":0,"GatewayConfig":{},"ConnectedWithProxy":false,"ConnectedWithGateway":false},\
                        {"Name":"db","Datacenter":"dc1","Tags":null,"Nodes":["h2"],\
                        "ExternalSources":null,"InstanceCount":1,"ChecksPassing":0,"ChecksWarning":0,\
                        "ChecksCritical":1,"GatewayConfig":{},"ConnectedWithProxy":false,"ConnectedWithGateway":false}]\
                        """);
        assertThat(test.list("GET /v1/internal/ui/services", "", "Name", "filter=Service.Port == 1"))
                .containsExactly("api");
    }

    @Test
    void updatesSummaryAfterEachChange() {
        assertThat(test.list("GET /v1/internal/ui/services", "", "ChecksCritical"))
                .containsExactly("0", "1");
        test.register("""
                {"Node":"h2","Address":"10.0.0.2","Checks":[{"Name":"node","Status":"passing"}]}\
                """);
        assertThat(test.list("GET /v1/internal/ui/services", "", "ChecksCritical"))
                .containsExactly("0", "0");
        test.register("{\"Node\":\"h2\",\"Address\":\"10.0.0.2\",\"Service\":{\"Service\":\"DB\"}}");
        test.deregister("{\"Node\":\"h1\",\"ServiceID\":\"api1\"}");
        assertThat(test.list("GET /v1/internal/ui/services", "", "Name")).containsExactly("DB", "api");
        assertThat(test.list("GET /v1/internal/ui/services", "", "InstanceCount"))
                .containsExactly("1", "1");
    }

    @Test
    void returnsNodeWithServicesAndChecks() {
        assertThat(test.text("GET /v1/internal/ui/node/", "H2"))
                .startsWith("{\"ID\":\"\",\"Node\":\"h2\",\"Address\":\"10.0.0.2\",\"TaggedAddresses\":")
                .contains("\"Services\":[{\"ID\":\"db\"", "\"Tags\":null", "\"ServiceTags\":null");
        assertThat(test.list("GET /v1/internal/ui/nodes", "", "Node")).containsExactly("h1", "h2");
        assertThat(test.list("GET /v1/internal/ui/nodes", "", "Node", "filter=Services is not empty and Node == h2"))
                .containsExactly("h2");
    }

    @Test
    void countsStoredRows() {
        assertThat(test.text(UiEndpoint.COUNTS.name(), ""))
                .isEqualTo("{\"Nodes\":2,\"Services\":2,\"ServiceInstances\":3,\"KvEntries\":0}");
    }
}
