package registry.agent.dns;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.xbill.DNS.Message;
import org.xbill.DNS.Section;
import org.xbill.DNS.Type;
import registry.agent.rpc.AgentCache;
import registry.agent.rpc.WanAddressTranslator;
import registry.api.json.Json;
import registry.common.task.Clock;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogEndpoint;

/** Tests the addresses that DNS returns with and without {@code translate_wan_addrs}. */
class WanAddressesTest {
    private static final DnsPeer CLIENT =
            new DnsPeer(InetAddress.getLoopbackAddress(), InetAddress.getLoopbackAddress());

    /** Two datacenters in which every node and every service has the given addresses. */
    private record Catalog(String address, Map<String, String> tagged) implements ServerClient {
        @Override
        public ApiResponse call(ServerRequest request) {
            var node = Map.of("Node", "a", "Address", address, "TaggedAddresses", tagged);
            var ofService = new HashMap<String, Object>();
            tagged.forEach((tag, ip) -> ofService.put(tag, Map.of("Address", ip)));
            var service = Map.of(
                    "Service", request.name(),
                    "Tags", List.of(),
                    "Weights", Map.of("Passing", 1),
                    "Address", request.name().equals("own") ? address : "",
                    "TaggedAddresses", request.name().equals("own") ? ofService : Map.of());
            var entry = Map.of("Node", node, "Service", service, "Checks", List.of());
            Object body = request.route() == CatalogEndpoint.NODE ? entry : List.of(entry);
            return ApiResponse.json(Json.write(body)).withIndex(1);
        }

        @Override
        public List<String> datacenters() {
            return List.of("dc2");
        }
    }

    @ParameterizedTest
    @CsvSource(textBlock = """
                    # translates, datacenter, address, tagged addresses, A, AAAA
                    true,  dc2, 10.0.0.1, wan_ipv4=192.0.2.1 lan_ipv6=fd00::1 wan_ipv6=2001:db8::1, 192.0.2.1, 2001:db8::1
                    true,  dc1, 10.0.0.1, wan_ipv4=192.0.2.1 lan_ipv6=fd00::1 wan_ipv6=2001:db8::1, 10.0.0.1,  fd00::1
                    false, dc2, 10.0.0.1, wan_ipv4=192.0.2.1 lan_ipv6=fd00::1 wan_ipv6=2001:db8::1, 10.0.0.1,  fd00::1
                    true,  dc2, fd00::1,  wan_ipv4=192.0.2.1 lan_ipv4=10.0.0.1 wan_ipv6=2001:db8::1, 192.0.2.1, 2001:db8::1
                    true,  dc2, 10.0.0.1, wan=10.0.0.1 wan_ipv4=192.0.2.1 lan_ipv6=fd00::1, 192.0.2.1, fd00::1
                    true,  dc2, 10.0.0.1, wan=192.0.2.1 wan_ipv4=10.0.0.1 wan_ipv6=2001:db8::1, 192.0.2.1, 2001:db8::1
                    """)
    void returnsWanAddressesOnlyForAnotherDatacenter(
            boolean translates, String datacenter, String address, String tags, String v4, String v6)
            throws IOException {
        var tagged = new HashMap<String, String>();
        for (String tag : tags.split(" ")) {
            tagged.put(tag.split("=")[0], tag.split("=")[1]);
        }
        var catalog = new Catalog(address, tagged);
        var handler = new DnsQueryHandler(
                DnsQueryHandlerTest.config("{\"translate_wan_addrs\": " + translates + "}"),
                translates ? new WanAddressTranslator(catalog, "dc1") : catalog,
                () -> "",
                DnsQueryHandlerTest.metrics(),
                new AgentCache(Clock.SYSTEM),
                true);

        for (String prefix : List.of("a.node.", "own.service.", "inherited.service.")) {
            String name = prefix + datacenter + ".consul.";
            assertThat(resolve(handler, name, Type.A)).as(name).containsExactly(InetAddress.ofLiteral(v4));
            assertThat(resolve(handler, name, Type.AAAA)).as(name).containsExactly(InetAddress.ofLiteral(v6));
        }
    }

    private static List<InetAddress> resolve(DnsQueryHandler handler, String name, int type) throws IOException {
        byte[] query = DnsQueryHandlerTest.query(name, type).toWire();
        return new Message(handler.answer(query, true, CLIENT))
                .getSection(Section.ANSWER).stream()
                        .map(record -> InetAddress.ofLiteral(record.rdataToString()))
                        .toList();
    }
}
