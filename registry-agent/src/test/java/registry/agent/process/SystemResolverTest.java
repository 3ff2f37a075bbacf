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
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class SystemResolverTest {
    private static final LookupPolicy ANY = LookupPolicy.of(LookupPolicy.IPV4);

    /** {@link SystemResolver} must come first, because the JVM uses the first provider it finds. */
    @Test
    void takesPrecedenceOverDnsjavaProvider() {
        assertThat(ServiceLoader.load(InetAddressResolverProvider.class))
                .hasSizeGreaterThan(1)
                .first()
                .isInstanceOf(SystemResolver.class);
    }

    /** A check can target the host's own name, and has its own timeout. */
    @Test
    void runsOtherLookupsOfLocalHostNameOnTheCallersThread() throws UnknownHostException {
        Thread caller = Thread.currentThread();
        InetAddressResolver resolver = resolver(
                () -> Thread.currentThread() == caller ? Stream.of(InetAddress.getLoopbackAddress()) : Stream.of());

        assertThat(resolver.lookupByName("own", ANY)).hasSize(1);
    }

    /**
     * The lookup of {@code getLocalHost} must time out quickly. Otherwise an unresponsive DNS server delays startup by
     * ten seconds.
     */
    @Test
    void timesOutLookupOfGetLocalHost() {
        var silent = new CompletableFuture<Stream<InetAddress>>();

        assertThatThrownBy(() -> getLocalHost(resolver(silent::join))).isInstanceOf(UnknownHostException.class);
        silent.complete(Stream.of());
    }

    /** Has the name of the JDK's method, whose resolver a test cannot replace. */
    private static Stream<InetAddress> getLocalHost(InetAddressResolver resolver) throws UnknownHostException {
        return resolver.lookupByName("own", ANY);
    }

    private static InetAddressResolver resolver(Supplier<Stream<InetAddress>> lookup) {
        var system = new InetAddressResolver() {
            @Override
            public Stream<InetAddress> lookupByName(String host, LookupPolicy policy) {
                return lookup.get();
            }

            @Override
            public String lookupByAddress(byte[] address) {
                return "";
            }
        };
        return SystemResolver.resolver(system, "own");
    }
}
