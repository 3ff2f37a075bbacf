package registry.agent.autojoin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.CloudStub.SECRET;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.json.Json;
import registry.common.task.Clock;
import registry.testsupport.CloudStub;
import registry.testsupport.CloudStub.Instance;
import registry.testsupport.CloudStub.Response;
import tools.jackson.databind.node.ObjectNode;

/** Tests the lookups of both providers against a stub on loopback. */
class CloudProvidersTest {
    @AutoClose
    private CloudStub cloud;

    private final Map<String, String> environment = new HashMap<>();

    @BeforeEach
    void start() throws IOException {
        cloud = new CloudStub();
        environment.putAll(cloud.environment());
        cloud.instances.addAll(List.of(
                new Instance("10.0.0.1", "server", "europe-west1-b"),
                new Instance("10.0.0.9", "a&b c", "us-east1-b"),
                new Instance("10.0.0.2", "server", "us-east1-b"),
                new Instance("10.0.0.3", "server", "us-east1-b")));
    }

    private List<String> lookUp(String text) throws IOException, InterruptedException {
        String entry = text.replace("AWS", cloud.awsEntry("server")).replace("GCE", "provider=gce tag_value=server");
        return AutoJoinEntry.parse(entry).lookUp(environment);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    AWS service=ec2                                 | 10.0.0.1 10.0.0.2 10.0.0.3
                    AWS addr_type=public_v4                         | 192.0.2.1
                    AWS addr_type=public_v6                         | 2001:db8::1
                    GCE                                             | 10.0.0.1 10.0.0.2 10.0.0.3
                    GCE project_name=shop zone_pattern=us-.+        | 10.0.0.2 10.0.0.3
                    GCE label_key=role label_value=server           | 10.0.0.1 10.0.0.2 10.0.0.3
                    provider=gce label_key=role label_value="a&b c" | 10.0.0.9
                    """)
    void findsSelectedInstancesOnAllPages(String entry, String addresses) throws Exception {
        assertThat(String.join(" ", lookUp(entry))).isEqualTo(addresses);
    }

    /** A page has up to 500 instances, each with up to 64 tags and 64 labels of 63 characters. */
    @Test
    void readsLargestPageOfComputeEngine() throws Exception {
        ObjectNode instance = Json.mapper().createObjectNode();
        instance.putArray("networkInterfaces").addObject().put("networkIP", "10.0.0.7");
        for (int i = 0; i < 64; i++) {
            String word = "a%062d".formatted(i);
            instance.withArray("/tags/items").add(i == 0 ? "server" : word);
            instance.withObject("/labels").put(word, word);
        }
        ObjectNode page = Json.mapper().createObjectNode();
        page.putArray("items").addAll(Collections.nCopies(500, instance));
        String path = "/compute/v1/projects/shop/zones/us-east1-b/instances";

        cloud.overrides.put(path, new Response(200, page.toPrettyString()));
        assertThat(lookUp("GCE")).containsExactly("10.0.0.1", "10.0.0.7");

        cloud.overrides.put(path, new Response(200, "{" + " ".repeat(8 << 20) + "}"));
        assertThatThrownBy(() -> lookUp("GCE")).hasMessageContaining("at most 8 MiB");
    }

    @Test
    void encodesEc2Filter() throws Exception {
        assertThat(lookUp(cloud.awsEntry("\"a&b c\""))).containsExactly("10.0.0.9");
    }

    @Test
    void picksUpRotatedInstanceCredentials() throws Exception {
        for (String text : List.of(cloud.awsEntry("server"), "provider=gce tag_value=server")) {
            AutoJoinEntry entry = AutoJoinEntry.parse(text);
            assertThat(entry.lookUp(environment)).hasSize(3);
            cloud.credential = "rotated" + cloud.requestedPaths.size();
            assertThat(entry.lookUp(environment)).hasSize(3);
        }
    }

    @Test
    void prefersCredentialsOfEntryThenOfEnvironment() throws Exception {
        for (String name : List.of("ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN")) {
            environment.put("AWS_" + name, SECRET);
        }
        assertThat(lookUp("AWS region=eu-west-1")).hasSize(3);
        cloud.credential = "k";
        assertThat(lookUp("AWS region=eu-west-1 access_key_id=k secret_access_key=k session_token=k"))
                .hasSize(3);
        assertThat(cloud.requestedPaths).containsOnly("/");
    }

    @Test
    void doesNotContactDisabledMetadataService() {
        environment.put("AWS_EC2_METADATA_DISABLED", "true");
        assertThatThrownBy(() -> lookUp("AWS")).hasMessageContaining("AWS_EC2_METADATA_DISABLED");
        assertThat(cloud.requestedPaths).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"AWS", "GCE"})
    void neverReachesMetadataServiceThroughProxy(String entry) {
        // A loopback address would bypass any proxy. TCP to a multicast address fails without a packet.
        environment.put("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://224.0.0.1");
        environment.put("GCE_METADATA_HOST", "224.0.0.1");
        environment.put("HTTP_PROXY", cloud.address());

        assertThatThrownBy(() -> lookUp(entry)).hasMessageContaining("224.0.0.1");
        assertThat(cloud.requestedPaths).isEmpty();
    }

    @Test
    void reachesApiThroughProxy() throws Exception {
        environment.put("HTTP_PROXY", cloud.address());
        assertThat(lookUp("provider=aws tag_key=role tag_value=server endpoint=http://ec2.invalid"))
                .hasSize(3);
    }

    @ParameterizedTest
    @CsvSource({
        "eu-west-1, https://ec2.eu-west-1.amazonaws.com/",
        "us-gov-west-1, https://ec2.us-gov-west-1.amazonaws.com/",
        "us-isob-east-1, https://ec2.us-isob-east-1.sc2s.sgov.gov/",
        "eusc-de-east-1, https://ec2.eusc-de-east-1.amazonaws.eu/",
        "cn-north-1, https://ec2.cn-north-1.amazonaws.com.cn/"
    })
    void derivesEndpointFromRegion(String region, String endpoint) {
        assertThat(AwsSource.defaultEndpoint(region)).hasToString(endpoint);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    AWS region=us-east-1               | status 401: AuthFailure
                    GCE project_name=other             | Permission denied
                    GCE label_key=role label_value=web | found no addresses
                    provider=aws tag_key=a endpoint=127.0.0.1:1 | POST 127.0.0.1:1/: failed to resolve the host or to connect
                    """)
    void reportsWhyEntryDoesNotWork(String entry, String message) {
        assertThatThrownBy(() -> lookUp(entry)).hasMessageContaining(message);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    AWS | / | 503 | <Code>RequestLimitExceeded</Code><Key>SECRET</Key> | status 503: RequestLimitExceeded <hidden>
                    AWS | / | 200 | <DescribeInstancesResponse><reservationSet>        | invalid XML
                    AWS | / | 200 | <html/>                                            | found /html
                    AWS | / | 200 | <!DOCTYPE a SYSTEM "file:///etc/passwd"><a/>       | DOCTYPE
                    AWS | / | 200 | <DescribeInstancesResponse><nextToken>1</nextToken></DescribeInstancesResponse> | repeated a page token
                    AWS | /latest/api/token                                | 403 | Forbidden           | no region
                    AWS | /latest/api/token                                | 200 | SECRET€             | unexpected
                    AWS | /latest/meta-data/iam/security-credentials/      | 404 | Not Found           | no credentials
                    AWS | /latest/meta-data/iam/security-credentials/agent | 200 | {"Token": xSECRET}  | not valid JSON
                    AWS | /latest/meta-data/iam/security-credentials/agent | 200 | {"Token": "SECRET"} | lacks the field AccessKeyId
                    GCE | /compute/v1/projects/shop/zones                  | 200 | []                  | not a JSON object
                    GCE | /compute/v1/projects/shop/zones/us-east1-b/instances | 429 | Quota of SECRET | Quota of <hidden>
                    """)
    void reportsBadResponseWithoutCredentials(String entry, String path, int status, String body, String message) {
        cloud.overrides.put(path, new Response(status, body.replace("SECRET", SECRET)));
        assertThatThrownBy(() -> lookUp(entry))
                .isInstanceOf(IOException.class)
                .hasMessageContaining(message)
                .hasMessageNotContaining(SECRET);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n<"})
    void canceledLookupClosesHangingConnection(String partialResponse) throws Exception {
        try (var api = new ServerSocket(0, 1, InetAddress.ofLiteral("127.0.0.1"))) {
            var entry = AutoJoinEntry.parse(
                    "provider=aws tag_key=a region=r access_key_id=k secret_access_key=k endpoint=http://127.0.0.1:"
                            + api.getLocalPort());
            var poller = new AutoJoinPoller(entry, Duration.ZERO, () -> false, () -> {}, Clock.SYSTEM);
            poller.start();
            try (poller;
                    Socket connection = api.accept()) {
                assertThat(connection.getInputStream().read()).isEqualTo('P');
                connection.getOutputStream().write(partialResponse.getBytes(StandardCharsets.UTF_8));
                poller.close();
                await().untilAsserted(() ->
                        assertThatThrownBy(() -> connection.sendUrgentData(0)).isInstanceOf(IOException.class));
            }
        }
    }
}
