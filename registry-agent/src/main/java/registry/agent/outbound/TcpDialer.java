package registry.agent.outbound;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NoRouteToHostException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import registry.common.net.IpAddresses;
import registry.common.net.IpNetwork;
import registry.common.os.SystemError;

/** A helper that opens TCP connections with a timeout and reports errors in Go's wording, as Consul does. */
public final class TcpDialer {
    private static final HostLookups LOOKUPS = new HostLookups(IpAddresses::resolveTarget);

    /**
     * The link-local and cloud metadata networks. Checks that are run by {@link #runRestricted} may not connect to
     * them, because a metadata service gives the host's credentials to any local process.
     */
    private static final List<IpNetwork> METADATA_NETWORKS = Stream.of(
                    "169.254.0.0/16",
                    "fe80::/10",
                    "fd00:ec2::/32", // AWS
                    "fd20:ce::/32", // Google
                    "fd00:c1::/32", // Oracle
                    "100.100.100.200", // Alibaba
                    "168.63.129.16") // Azure
            .map(IpNetwork::parse)
            .toList();

    /** A host name whose last label is not a number, so that no resolver reads it as an IPv4 address. */
    private static final Pattern HOST_NAME =
            Pattern.compile("(?i)([\\w-]+\\.)*(?!(\\d+|0x\\p{XDigit}*)\\.?$)[\\w-]+\\.?");

    /** The delay before the next address is tried in parallel. Go uses the same value. */
    private static final Duration FALLBACK_DELAY = Duration.ofMillis(300);

    private static final ScopedValue<Boolean> RESTRICTED = ScopedValue.newInstance();

    private TcpDialer() {}

    /**
     * Runs an action in restricted mode, which protects against server-side request forgery (SSRF). In this mode, the
     * current thread cannot connect to link-local or cloud metadata addresses, even through a host name or a redirect.
     */
    public static <T, X extends Exception> T runRestricted(ScopedValue.CallableOp<T, X> action) throws X {
        return ScopedValue.where(RESTRICTED, true).call(action);
    }

    /**
     * Resolves the host name and tries its addresses until one of them accepts the connection. The timeout also covers
     * all later use of the connection, which is a {@link BoundedSocket}.
     */
    public static Socket connect(String host, int port, Duration timeout) throws IOException, InterruptedException {
        long deadline = System.nanoTime() + timeout.toNanos();
        return connect(resolve("tcp", host, timeout), port, deadline);
    }

    /**
     * Connects to the first address that accepts the connection (RFC 8305). The next address is tried as soon as an
     * attempt fails, or in parallel after {@link #FALLBACK_DELAY}. One unresponsive address therefore cannot use up the
     * timeout.
     *
     * @param deadline the deadline as a {@link System#nanoTime} value
     * @throws IOException with the first failure, if all attempts fail
     */
    public static Socket connect(List<InetAddress> addresses, int port, long deadline)
            throws IOException, InterruptedException {
        if (addresses.size() == 1) {
            return dial(new BoundedSocket(deadline), addresses.getFirst(), port);
        }
        var attempts = new ExecutorCompletionService<Socket>(Thread::startVirtualThread);
        List<Socket> sockets = new ArrayList<>();
        List<Throwable> failures = new ArrayList<>();
        try {
            while (failures.size() < addresses.size()) {
                if (sockets.size() < addresses.size()) {
                    InetAddress address = addresses.get(sockets.size());
                    var socket = new BoundedSocket(deadline);
                    sockets.add(socket);
                    attempts.submit(() -> dial(socket, address, port));
                }
                Future<Socket> finished = attempts.poll(FALLBACK_DELAY.toNanos(), TimeUnit.NANOSECONDS);
                if (finished != null && finished.state() == Future.State.SUCCESS) {
                    sockets.remove(finished.resultNow());
                    return finished.resultNow();
                } else if (finished != null) {
                    failures.add(finished.exceptionNow());
                }
            }
            throw new IOException(failures.getFirst().getMessage(), failures.getFirst());
        } finally {
            for (Socket unused : sockets) {
                unused.close();
            }
        }
    }

    private static Socket dial(BoundedSocket socket, InetAddress address, int port) throws IOException {
        try {
            socket.connect(new InetSocketAddress(address, port));
            return socket;
        } catch (IOException e) {
            socket.close();
            String target = IpAddresses.withPort(IpAddresses.shortest(address), port);
            throw new IOException("dial tcp " + target + ": " + reason(e), e);
        }
    }

    /**
     * Resolves a host and returns the addresses that the caller may connect to. The result is never empty.
     *
     * @throws IOException if the lookup fails or all addresses are blocked
     */
    public static List<InetAddress> resolve(String network, String host, Duration timeout)
            throws IOException, InterruptedException {
        return filterAllowed(network, lookUp(network, host, timeout));
    }

    /**
     * Verifies that the caller may reach a host through a proxy. A name that cannot be resolved locally is allowed,
     * because the proxy resolves it.
     *
     * @throws IOException if the caller runs in restricted mode and the host is ambiguous or all its addresses are
     *     blocked
     */
    static void checkAllowed(String host, Duration timeout) throws IOException, InterruptedException {
        if (RESTRICTED.isBound()) {
            if (!isUnambiguous(host)) {
                throw new IOException(("dial tcp: the proxy could read host \"%s\" as a link-local address; use a "
                                + "host name or an IP address in standard notation, or set enable_link_local_checks")
                        .formatted(host));
            }
            List<InetAddress> all;
            try {
                all = lookUp("tcp", host, timeout);
            } catch (IOException unknown) {
                return;
            }
            filterAllowed("tcp", all);
        }
    }

    /** Returns false for a host that a proxy may read differently, such as {@code 2852039166} or an octal address. */
    private static boolean isUnambiguous(String host) {
        return HOST_NAME.matcher(host).matches()
                || IpAddresses.isV6(host)
                || (IpAddresses.isV4(host)
                        && InetAddress.ofLiteral(host).getHostAddress().equals(host));
    }

    private static List<InetAddress> filterAllowed(String network, List<InetAddress> all) throws IOException {
        if (!RESTRICTED.isBound()) {
            return all;
        }
        List<InetAddress> allowed = all.stream()
                .filter(address -> METADATA_NETWORKS.stream().noneMatch(net -> net.contains(address)))
                .toList();
        if (allowed.isEmpty()) {
            throw new IOException(("dial %s: %s is a link-local address or a cloud metadata address; set "
                            + "enable_link_local_checks to let checks registered through the"
                            + " API connect to this address")
                    .formatted(network, IpAddresses.shortest(all.getFirst())));
        }
        return allowed;
    }

    private static List<InetAddress> lookUp(String network, String host, Duration timeout)
            throws IOException, InterruptedException {
        String errorPrefix = "dial " + network + ": lookup " + host + ": ";
        if (IpAddresses.isIp(host)) {
            return IpAddresses.resolveTarget(host);
        }
        if (host.matches("[0-9.]+")) {
            // The system resolver treats a short form such as 127.1 as an IP address, but Go treats
            // it as a host name. Fail the lookup, as Consul would.
            throw new IOException(errorPrefix + "no such host");
        }
        try {
            return LOOKUPS.lookUp(host, timeout);
        } catch (TimeoutException e) {
            throw new IOException(errorPrefix + "i/o timeout", e);
        } catch (ExecutionException e) {
            if (e.getCause() instanceof UnknownHostException) {
                throw new IOException(errorPrefix + "no such host", e);
            }
            throw new IOException(errorPrefix + e.getCause(), e);
        }
    }

    /** Translates a socket exception to the equivalent Go error message. */
    static String reason(IOException e) {
        return switch (e) {
            case SocketTimeoutException _ -> "i/o timeout";
            case NoRouteToHostException _ -> "connect: no route to host";
            case ConnectException _ when SystemError.CONNECTION_REFUSED.matches(e) -> "connect: connection refused";
            case IOException _ when SystemError.NETWORK_UNREACHABLE.matches(e) -> "connect: network is unreachable";
            case IOException _ when SystemError.CONNECTION_RESET.matches(e) -> "read: connection reset by peer";
            default -> String.valueOf(e.getMessage());
        };
    }
}
