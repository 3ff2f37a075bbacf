package registry.agent.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.net.spi.InetAddressResolver;
import java.net.spi.InetAddressResolver.LookupPolicy;
import java.net.spi.InetAddressResolverProvider;
import java.util.ServiceLoader;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class SystemResolverTest {
    /** {@link SystemResolver} must come first, because the JVM uses the first provider it finds. */
    @Test
    void takesPrecedenceOverDnsjavaProvider() {
        assertThat(ServiceLoader.load(InetAddressResolverProvider.class))
                .hasSizeGreaterThan(1)
                .first()
                .isInstanceOf(SystemResolver.class);
    }

    /**
     * The lookup of the local host name must time out quickly. Otherwise an unresponsive DNS server delays startup by
     * ten seconds.
     */
    @Test
    void timesOutLookupOfLocalHostName() throws UnknownHostException {
        var silent = new CompletableFuture<Stream<InetAddress>>();
        var system = new InetAddressResolver() {
            @Override
            public Stream<InetAddress> lookupByName(String host, LookupPolicy policy) {
                return host.equals("own") ? silent.join() : Stream.of(InetAddress.getLoopbackAddress());
            }

            @Override
            public String lookupByAddress(byte[] address) {
                return "";
            }
        };
        InetAddressResolver resolver = SystemResolver.resolver(system, "own");
        LookupPolicy any = LookupPolicy.of(LookupPolicy.IPV4);

        assertThat(resolver.lookupByName("other", any)).hasSize(1);
        assertThatThrownBy(() -> resolver.lookupByName("own", any)).isInstanceOf(UnknownHostException.class);
        silent.complete(Stream.of());
    }
}
