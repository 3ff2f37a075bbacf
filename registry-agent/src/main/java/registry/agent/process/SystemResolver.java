package registry.agent.process;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.net.spi.InetAddressResolver;
import java.net.spi.InetAddressResolver.LookupPolicy;
import java.net.spi.InetAddressResolverProvider;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;

/**
 * A resolver provider that makes the JVM use the system resolver, which follows {@code nsswitch.conf}. It adds a
 * timeout to {@link InetAddress#getLocalHost}. The JVM uses the first provider that it finds, so this provider must
 * precede the one in the dnsjava library.
 */
public final class SystemResolver extends InetAddressResolverProvider {
    @Override
    public InetAddressResolver get(Configuration configuration) {
        return resolver(configuration.builtinResolver(), configuration.lookupLocalHostName());
    }

    /**
     * Wraps the system resolver so that {@link InetAddress#getLocalHost} times out after one second. JGroups calls that
     * method during class loading but does not need the result. Without the timeout, an unresponsive DNS server would
     * delay startup by ten seconds. Other lookups of the same name, as for a health check, are not limited.
     */
    static InetAddressResolver resolver(InetAddressResolver system, String localHostName) {
        return new InetAddressResolver() {
            @Override
            public Stream<InetAddress> lookupByName(String host, LookupPolicy policy) throws UnknownHostException {
                if (!host.equals(localHostName) || !isCalledByGetLocalHost()) {
                    return system.lookupByName(host, policy);
                }
                var lookup = new FutureTask<>(() -> system.lookupByName(host, policy));
                Thread.ofPlatform().daemon().name("local-hostname-lookup").start(lookup);
                try {
                    return lookup.get(1, TimeUnit.SECONDS);
                } catch (InterruptedException | ExecutionException | TimeoutException e) {
                    throw new UnknownHostException(host);
                }
            }

            @Override
            public String lookupByAddress(byte[] address) throws UnknownHostException {
                return system.lookupByAddress(address);
            }
        };
    }

    private static boolean isCalledByGetLocalHost() {
        return Stream.of(Thread.currentThread().getStackTrace())
                .anyMatch(frame -> frame.getMethodName().equals("getLocalHost"));
    }

    @Override
    public String name() {
        return "system";
    }
}
