package registry.agent.dns;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.xbill.DNS.Section;
import registry.agent.rpc.AgentCache;
import registry.common.task.Clock;

/** A fuzzer for DNS queries. The handler must neither throw nor allocate excessive memory. */
public final class DnsQueryFuzzer {
    private static final DnsPeer CLIENT =
            new DnsPeer(InetAddress.getLoopbackAddress(), InetAddress.getLoopbackAddress());
    private static final DnsQueryHandler HANDLER = handler("{}");

    private DnsQueryFuzzer() {}

    static DnsQueryHandler handler(String settings) {
        return new DnsQueryHandler(
                DnsQueryHandlerTest.config(settings),
                new StubCatalog().node("a", "10.0.0.1", Map.of()).service("a", "web", "", 80, "passing"),
                () -> "",
                DnsQueryHandlerTest.metrics(),
                new AgentCache(Clock.SYSTEM),
                /* mayBlock= */ true);
    }

    public static void fuzzerInitialize() throws IOException {
        Path corpus = Path.of(System.getProperty("registry.corpus"));
        for (int type : CraftedMessages.knownTypes()) {
            byte[] query =
                    DnsQueryHandlerTest.query("web.service.consul.", type).toWire();
            Files.write(corpus.resolve("seed" + type), query);
            for (var seed : CraftedMessages.withCostlyRecord(query, Section.ADDITIONAL, type)
                    .entrySet()) {
                Files.write(corpus.resolve("seed" + type + seed.getKey()), seed.getValue());
            }
        }
    }

    public static void fuzzerTestOneInput(byte[] packet) {
        for (boolean tcp : new boolean[] {false, true}) {
            CraftedMessages.assertBoundedAllocation("a query", packet, () -> HANDLER.answer(packet, tcp, CLIENT));
        }
    }
}
