package registry.agent.dns;

import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedSelectorException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig;
import registry.agent.metrics.Metrics;
import registry.agent.rpc.AgentCache;
import registry.api.ApiException;
import registry.common.limit.ClientQuota;
import registry.common.limit.ConnectionLimiter;
import registry.common.limit.LogRateLimiter;
import registry.common.limit.MemoryBudget;
import registry.common.limit.RequestFailureLog;
import registry.common.os.FileDescriptorLimit;
import registry.common.os.ListenException;
import registry.common.task.Cancellation;
import registry.common.task.Clock;
import registry.common.task.SchedulerThreads;
import registry.rpc.ServerClient;

/**
 * The DNS server, which listens for UDP and TCP on the configured addresses. One thread per address receives UDP
 * queries and answers them from memory. A UDP query that must wait for a server or a recursor is handed to a virtual
 * thread, or dropped if too many queries are already waiting. Each TCP connection is served by its own virtual thread.
 */
public final class DnsServer implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(DnsServer.class);
    private static final RequestFailureLog FAILURES = new RequestFailureLog(log);

    /** The memory of a connection or a waiting query, without its packet. */
    private static final int THREAD_BYTES = 6 << 10;

    /** The memory per byte of a query. Parsing turns a few bytes of EDNS options into objects. */
    private static final int BYTES_PER_PACKET_BYTE = 16;

    static final int MAX_CONNECTIONS = 256;

    private static final int IDLE_TIMEOUT_MILLIS = 10_000;

    private static final long ACCEPT_RETRY_DELAY_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final int BACKLOG = 128;

    private final AgentConfig config;
    private final ServerClient serverClient;
    private final Supplier<String> token;
    private final Metrics metrics;
    private volatile DnsQueryHandler blockingHandler;
    private volatile DnsQueryHandler nonBlockingHandler;
    private final ExecutorService virtualThreads = Executors.newVirtualThreadPerTaskExecutor();
    private final ClientQuota waitingQueries = MemoryBudget.AUXILIARY.newQuota();

    /**
     * The quota of reverse lookups, which can wait for the servers and then for a recursor. In {@link #waitingQueries},
     * they would take the room that a blocked kind of query leaves for the other one.
     */
    private final ClientQuota waitingReverseLookups = MemoryBudget.AUXILIARY.newQuota();

    private final LogRateLimiter dropWarnings = new LogRateLimiter(Duration.ofSeconds(30));
    private final ConnectionLimiter<TcpConnection> connections = MemoryBudget.AUXILIARY.newLimiter(
            Math.min(MAX_CONNECTIONS, FileDescriptorLimit.share(1)), Integer.MAX_VALUE, TcpConnection::abort);

    private record TcpConnection(Socket socket, Cancellation cancellation) {
        /** Closes the socket and ends the wait of its query, which no budget covers any more. */
        void abort() {
            closeQuietly(socket);
            cancellation.cancel();
        }
    }

    /**
     * The permits for answering TCP queries from memory. There is one permit for every two CPUs, so that TCP queries
     * cannot occupy all CPUs.
     */
    private final Semaphore cpuPermits = new Semaphore(Math.max(1, SchedulerThreads.CPUS / 2), true);

    private final List<AutoCloseable> listeners = new ArrayList<>();
    private final Set<Socket> openSockets = ConcurrentHashMap.newKeySet();
    private volatile boolean closed;

    /**
     * Creates the server without starting it.
     *
     * @param token supplies the ACL token for each catalog read, or an empty string for the anonymous token
     */
    public DnsServer(AgentConfig config, ServerClient serverClient, Supplier<String> token, Metrics metrics) {
        this.token = token;
        this.config = config;
        this.serverClient = serverClient;
        this.metrics = metrics;
        createHandlers(config);
    }

    private void createHandlers(AgentConfig current) {
        // With a shared cache, a hit does not compete with the queries that wait for a server.
        var responses = new AgentCache(Clock.SYSTEM);
        blockingHandler = new DnsQueryHandler(current, serverClient, token, metrics, responses, true);
        nonBlockingHandler = new DnsQueryHandler(current, serverClient, token, metrics, responses, false);
    }

    /** Applies {@code dns_config} and the recursors to new queries. */
    public void reload(AgentConfig next) {
        // Keep the handlers if possible, because their caches may be bridging an outage.
        if (!next.dns().equals(blockingHandler.config())) {
            createHandlers(next);
        }
    }

    /**
     * Starts listening, unless the DNS port is disabled (-1).
     *
     * @throws IOException if an address cannot be bound; the message includes the address
     */
    public void start() throws IOException {
        if (config.ports().dns() < 0) {
            return;
        }
        for (String address : config.dns().addresses()) {
            var bindAddress = new InetSocketAddress(
                    InetAddress.ofLiteral(address), config.ports().dns());
            listen(bindAddress);
        }
    }

    private void listen(InetSocketAddress bindAddress) throws IOException {
        UdpSockets datagrams;
        try {
            datagrams = new UdpSockets(bindAddress);
            listeners.add(datagrams);
        } catch (IOException e) {
            throw listenError("udp", bindAddress, e);
        }
        var serverSocket = new ServerSocket();
        listeners.add(serverSocket);
        try {
            serverSocket.setReuseAddress(true);
            serverSocket.bind(bindAddress, BACKLOG);
        } catch (IOException e) {
            throw listenError("tcp", bindAddress, e);
        }
        Thread.ofPlatform().daemon().name("dns").start(() -> receive(datagrams));
        virtualThreads.execute(() -> accept(serverSocket));
    }

    private static IOException listenError(String protocol, InetSocketAddress bindAddress, IOException e) {
        return new ListenException(
                "ports.dns", protocol, bindAddress.getAddress().getHostAddress(), bindAddress.getPort(), e);
    }

    private void receive(UdpSockets sockets) {
        while (!closed) {
            try {
                sockets.receive(question -> answer(question, nonBlockingHandler));
            } catch (IOException | ClosedSelectorException e) {
                if (!closed) {
                    log.debug("failed to receive DNS query over UDP: error=\"{}\"", e.toString());
                }
            }
        }
    }

    private void answer(UdpSockets.Datagram question, DnsQueryHandler handler) {
        var dnsClient = new DnsPeer(question.client().getAddress(), question.local());
        byte[] answer;
        try {
            answer = handler.answer(question.packet(), false, dnsClient);
        } catch (WouldBlockException e) {
            // A UDP source address can be forged, so the shares are by kind of query instead. An
            // unresponsive recursor then cannot block catalog queries.
            ClientQuota quota = e == WouldBlockException.REVERSE_LOOKUP ? waitingReverseLookups : waitingQueries;
            ClientQuota.Permit permit = quota.tryAcquire(
                    e == WouldBlockException.SLOW_QUERY ? "slow" : "catalog",
                    THREAD_BYTES + (long) BYTES_PER_PACKET_BYTE * question.packet().length);
            if (permit != null) {
                virtualThreads.execute(() -> {
                    try (permit) {
                        answer(question, blockingHandler);
                    }
                });
            } else if (dropWarnings.tryAcquire("")) {
                log.warn(
                        "dropped DNS query because too many are waiting for a server or recursor: client={}",
                        question.client());
            }
            return;
        } catch (RuntimeException e) {
            FAILURES.log("DNS", e);
            answer = handler.serverFailure(question.packet());
        }
        if (answer != null) {
            try {
                question.channel().send(ByteBuffer.wrap(answer), question.client());
            } catch (IOException e) {
                log.debug("failed to send DNS response over UDP: error=\"{}\"", e.toString());
            }
        }
    }

    void accept(ServerSocket serverSocket) {
        while (!closed) {
            try {
                Socket socket = serverSocket.accept();
                openSockets.add(socket);
                var connection = new TcpConnection(socket, new Cancellation());
                connections.tryAcquire(socket.getInetAddress(), connection, THREAD_BYTES);
                virtualThreads.execute(() -> serveConnection(connection));
            } catch (IOException e) {
                if (!closed) {
                    log.warn("failed to accept DNS connection: error=\"{}\"", e.toString());
                    // Pause before retrying. If the process has run out of file descriptors,
                    // accept() would fail again immediately.
                    LockSupport.parkNanos(ACCEPT_RETRY_DELAY_NANOS);
                }
            }
        }
    }

    private void serveConnection(TcpConnection connection) {
        Socket socket = connection.socket();
        connection.cancellation().begin();
        try (socket) {
            socket.setSoTimeout(IDLE_TIMEOUT_MILLIS);
            socket.setTcpNoDelay(true);
            var in = new DataInputStream(socket.getInputStream());
            OutputStream out = socket.getOutputStream();
            var dnsClient = new DnsPeer(socket.getInetAddress(), socket.getLocalAddress());
            while (!closed) {
                int length = in.readUnsignedShort();
                long queryBytes = (long) BYTES_PER_PACKET_BYTE * length;
                connections.charge(socket.getInetAddress(), connection, queryBytes);
                var packet = new byte[length];
                in.readFully(packet);
                byte[] answer = answer(packet, dnsClient);
                if (answer == null) {
                    return;
                }
                var framed = new byte[answer.length + 2];
                framed[0] = (byte) (answer.length >> 8);
                framed[1] = (byte) answer.length;
                System.arraycopy(answer, 0, framed, 2, answer.length);
                connections.charge(socket.getInetAddress(), connection, 2L * framed.length);
                out.write(framed);
                connections.charge(socket.getInetAddress(), connection, -queryBytes - 2L * framed.length);
            }
        } catch (EOFException e) {
            // The client has closed the connection.
        } catch (IOException | InterruptedException | ApiException e) {
            log.debug("closing DNS connection: reason=\"{}\"", e.toString());
        } catch (RuntimeException e) {
            FAILURES.log("DNS", e);
        } finally {
            openSockets.remove(socket);
            connections.release(socket.getInetAddress(), connection);
        }
    }

    /** Closes a socket, which aborts any operation in progress, and ignores errors. */
    static void closeQuietly(Socket socket) {
        try {
            socket.close();
        } catch (IOException e) {
            // The socket is being discarded, so a failure to close it does not matter.
        }
    }

    private byte @Nullable [] answer(byte[] packet, DnsPeer client) throws InterruptedException {
        cpuPermits.acquire();
        try {
            return nonBlockingHandler.answer(packet, true, client);
        } catch (WouldBlockException e) {
            // Run the blocking handler after releasing the permit, so that other queries can proceed.
        } finally {
            cpuPermits.release();
        }
        return blockingHandler.answer(packet, true, client);
    }

    @Override
    public void close() throws Exception {
        closed = true;
        for (AutoCloseable listener : listeners) {
            listener.close();
        }
        for (Socket socket : openSockets) {
            socket.close();
        }
        virtualThreads.shutdownNow();
    }
}
