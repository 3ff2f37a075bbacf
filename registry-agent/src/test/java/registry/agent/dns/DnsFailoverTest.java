package registry.agent.dns;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.net.InetAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.xbill.DNS.DClass;
import org.xbill.DNS.Message;
import org.xbill.DNS.Name;
import org.xbill.DNS.Rcode;
import org.xbill.DNS.Record;
import org.xbill.DNS.Section;
import org.xbill.DNS.Type;
import registry.agent.rpc.AgentCache;
import registry.agent.rpc.DatacenterFailoverClient;
import registry.api.ApiException;
import registry.common.task.Clock;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;

/** Tests the name {@code web.service.any.consul} while one of three datacenters is unreachable. */
@Execution(ExecutionMode.CONCURRENT)
class DnsFailoverTest {
    private static final String LOCAL = "";
    private static final String ADDRESS = "10.0.0.1";

    private final Map<String, StubCatalog> datacenters =
            Map.of(LOCAL, new StubCatalog(), "near", new StubCatalog(), "far", new StubCatalog());
    private final AtomicInteger failedReads = new AtomicInteger();

    private final ServerClient servers = new ServerClient() {
        @Override
        public ApiResponse call(ServerRequest request) {
            StubCatalog catalog = datacenters.get(request.datacenter());
            if (catalog == null) {
                throw ApiException.noPathToDatacenter();
            }
            try {
                synchronized (datacenters) {
                    return catalog.call(request);
                }
            } catch (ApiException e) {
                failedReads.incrementAndGet();
                throw e;
            }
        }

        @Override
        public List<String> datacenters() {
            return List.of("near", "far");
        }
    };

    @ParameterizedTest
    @CsvSource({"'', ''", "'', critical", "far, ''"})
    void stopsReturningInstanceThatReachableDatacenterHasWithdrawn(String datacenter, String status)
            throws IOException {
        DnsQueryHandler handler = handler("");
        setInstance(datacenter, "passing");
        assertThat(resolve(handler)).isEqualTo(ADDRESS);

        stop("near");
        setInstance(datacenter, status);

        awaitWakeUp().untilAsserted(() -> assertThat(resolve(handler)).isEqualTo("SERVFAIL"));
        setInstance(datacenter, "passing");
        assertThat(resolve(handler)).isEqualTo(ADDRESS);
    }

    @ParameterizedTest
    @CsvSource({"near, ''", "near, critical", "'', passing"})
    void keepsCachedInstanceOfUnreachableDatacenter(String datacenter, String localStatus) throws IOException {
        DnsQueryHandler handler = handler("");
        setInstance(LOCAL, localStatus);
        setInstance(datacenter, "passing");
        assertThat(resolve(handler)).isEqualTo(ADDRESS);

        stop(datacenter);

        // A refresh fails at most two reads, so the third shows that one has been handled.
        awaitWakeUp().until(() -> failedReads.get() >= 3);
        assertThat(resolve(handler)).isEqualTo(ADDRESS);
    }

    @Test
    void instanceWithWarningIsUsableUnlessOnlyPassingIsSet() throws IOException {
        String onlyPassing = "{\"dns_config\": {\"only_passing\": true}}";
        setInstance(LOCAL, "warning");
        assertThat(resolve(handler(onlyPassing))).isEqualTo("NXDOMAIN");

        stop("near");

        assertThat(resolve(handler(""))).isEqualTo(ADDRESS);
        assertThat(resolve(handler(onlyPassing))).isEqualTo("SERVFAIL");
    }

    /** Replaces the only instance of a datacenter. An empty status deregisters it. */
    private void setInstance(String datacenter, String status) {
        synchronized (datacenters) {
            StubCatalog catalog = datacenters.get(datacenter).deregister("web");
            if (!status.isEmpty()) {
                catalog.node("a", ADDRESS, Map.of()).service("a", "web", "", 80, status);
            }
        }
    }

    private void stop(String datacenter) {
        synchronized (datacenters) {
            datacenters.get(datacenter).down();
        }
    }

    private DnsQueryHandler handler(String settings) {
        return new DnsQueryHandler(
                DnsQueryHandlerTest.config(settings),
                new DatacenterFailoverClient(servers),
                () -> "",
                DnsQueryHandlerTest.metrics(),
                new AgentCache(Clock.SYSTEM),
                true);
    }

    /** Returns the first address of the answer, or else the response code. */
    private static String resolve(DnsQueryHandler handler) throws IOException {
        Name name = Name.fromString("web.service.any.consul.");
        byte[] query =
                Message.newQuery(Record.newRecord(name, Type.A, DClass.IN)).toWire();
        var client = new DnsPeer(InetAddress.getLoopbackAddress(), InetAddress.getLoopbackAddress());
        var response = new Message(handler.answer(query, false, client));
        return response.getSection(Section.ANSWER).stream()
                .map(Record::rdataToString)
                .findFirst()
                .orElse(Rcode.string(response.getRcode()));
    }
}
