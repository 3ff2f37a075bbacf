package registry.it.histories;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;
import registry.it.fixture.Node;
import registry.it.histories.Setup.Protocol;
import registry.it.histories.Setup.Service;
import registry.it.histories.Setup.Stickiness;

/**
 * The clients of a {@link Site}, which send steady requests through HAProxy and never retry. They record each request
 * that fails, reaches a backup or moves a sticky client. Clients of a TCP service also send HTTP requests, which
 * HAProxy passes through.
 */
final class Traffic implements AutoCloseable {
    static final String HOST_HEADER = "Host: test";

    private static final Duration REQUEST_INTERVAL = Duration.ofMillis(100);

    /** The number of requests that each client sends after a step, before the next one starts. */
    private static final int REQUESTS_PER_STEP = 10;

    private static final String ANONYMOUS_ADDRESS = "127.0.0.1";

    private final CertificateAuthority authority;
    private final List<Client> clients = new ArrayList<>();
    private final List<Thread> threads = new ArrayList<>();
    private final Queue<String> violations = new ConcurrentLinkedQueue<>();
    private @Nullable Node host;
    private volatile boolean isStopped;
    private volatile boolean isPaused;
    private volatile String departing = "";

    Traffic(CertificateAuthority authority) {
        this.authority = authority;
    }

    /** Starts the clients. They send their first requests in turn, so that each instance gets a sticky client. */
    void start(Node balancerHost, List<Service> services) throws IOException {
        host = balancerHost;
        for (Service service : services) {
            boolean isSticky = service.stickiness() != Stickiness.NONE;
            for (int i = 0; i < (isSticky ? service.instances() : 1); i++) {
                clients.add(new Client(service, /* keepsConnection= */ false));
            }
            // A reload closes the idle connections of an HTTP backend with lines of the user's own, such as those for
            // persistence. See "Request forwarding" in docs/reference/haproxy.md.
            if (!isSticky || service.protocol() == Protocol.TCP) {
                clients.add(new Client(service, /* keepsConnection= */ true));
            }
        }
        clients.forEach(Client::send);
        clients.forEach(client -> threads.add(Thread.ofVirtual().start(client::run)));
    }

    /** Blocks until each client has completed {@link #REQUESTS_PER_STEP} further requests. */
    void awaitRequests() throws InterruptedException {
        clients.forEach(client -> client.completed.drainPermits());
        for (Client client : clients) {
            assertThat(client.completed.tryAcquire(REQUESTS_PER_STEP, WAIT_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS))
                    .as("%s makes progress", client)
                    .isTrue();
        }
    }

    /**
     * Makes the clients that a stick table recognizes send their requests from another address, or from their own
     * again. HAProxy's new worker accepts connections before the old one has passed on its stick tables, so a reload
     * can move a client that connects at that moment.
     */
    void setAnonymous(boolean isAnonymous) {
        stickTableClients().forEach(client -> client.setAnonymous(isAnonymous));
    }

    /**
     * Lets sticky clients move away from an instance, or from none if the ID is empty. TCP clients close their
     * connections to it after each response, because HAProxy would cut them at the end of the drain.
     */
    void setDeparting(String instanceId) {
        departing = instanceId;
    }

    /** Stops or resumes the requests. Clients resume with new connections, and may then move once. */
    void setPaused(boolean isPaused) {
        this.isPaused = isPaused;
        clients.forEach(Client::forgetInstance);
    }

    /** Returns the addresses that the stick tables must contain. */
    List<String> stickTableKeys() {
        return stickTableClients().map(client -> client.address).toList();
    }

    private Stream<Client> stickTableClients() {
        return clients.stream()
                .filter(client -> client.service.stickiness() == Stickiness.STICK_TABLE && !client.keepsConnection);
    }

    /** Returns a line for each request that went wrong, with the time at which it was sent. */
    List<String> violations() {
        return violations.stream().sorted().toList();
    }

    /** Returns the subject of the certificate that a new client of an HTTPS service gets. */
    String certificateSubject(Service service) throws IOException {
        try (var socket = (SSLSocket) connect(service, ANONYMOUS_ADDRESS, authority.clientContext())) {
            return socket.getSession().getPeerPrincipal().getName();
        }
    }

    private Socket connect(Service service, String source, SSLContext tls) throws IOException {
        Socket socket = Objects.requireNonNull(host).openSocket();
        try {
            socket.setTcpNoDelay(true);
            socket.setSoTimeout((int) WAIT_TIMEOUT.toMillis());
            socket.bind(new InetSocketAddress(source, 0));
            socket.connect(new InetSocketAddress("127.0.0.1", service.port()));
            return service.protocol() == Protocol.HTTPS
                    ? tls.getSocketFactory().createSocket(socket, "127.0.0.1", service.port(), true)
                    : socket;
        } catch (IOException e) {
            socket.close();
            throw e;
        }
    }

    @Override
    public void close() throws InterruptedException {
        isStopped = true;
        threads.forEach(Thread::interrupt);
        for (Thread thread : threads) {
            thread.join();
        }
    }

    private final class Client {
        private final Service service;
        private final boolean keepsConnection;
        private final SSLContext tls = authority.clientContext();
        private final Semaphore completed = new Semaphore(0);

        /** The client's own address, by which a stick table recognizes it. */
        private final String address = "127.0.1." + (clients.size() + 1);

        private @Nullable Socket connection;
        private @Nullable String lastInstance;
        private String cookieHeader = "";
        private boolean isAnonymous;

        Client(Service service, boolean keepsConnection) throws IOException {
            this.service = service;
            this.keepsConnection = keepsConnection;
        }

        void run() {
            try {
                while (true) {
                    Thread.sleep(REQUEST_INTERVAL);
                    send();
                    completed.release();
                }
            } catch (InterruptedException stopped) {
                disconnect();
            }
        }

        /** Blocks until the current request is complete. */
        synchronized void setAnonymous(boolean isAnonymous) {
            this.isAnonymous = isAnonymous;
        }

        /** Blocks until the current request is complete. */
        synchronized void forgetInstance() {
            disconnect();
            lastInstance = null;
        }

        synchronized void send() {
            if (isPaused) {
                return;
            }
            Instant sentAt = Instant.now();
            String problem;
            try {
                problem = evaluate(exchange());
            } catch (IOException | UncheckedIOException e) {
                problem = "failed: " + e;
                disconnect();
            }
            if (problem != null && !isStopped) {
                violations.add("%s a request of %s %s".formatted(sentAt, this, problem));
            }
        }

        private List<String> exchange() throws IOException {
            Socket socket =
                    connection == null ? connect(service, isAnonymous ? ANONYMOUS_ADDRESS : address, tls) : connection;
            connection = socket;
            String request = "GET / HTTP/1.1\r\n" + HOST_HEADER + "\r\n" + cookieHeader + "\r\n";
            socket.getOutputStream().write(request.getBytes(US_ASCII));
            List<String> response =
                    Instance.readHead(new BufferedReader(new InputStreamReader(socket.getInputStream(), US_ASCII)));
            if (!keepsConnection
                    || header(response, Instance.ID_HEADER).isEmpty()
                    || (service.protocol() == Protocol.TCP
                            && header(response, Instance.ID_HEADER).equals(Optional.of(departing)))
                    || header(response, "connection").equals(Optional.of("close"))) {
                disconnect();
            }
            header(response, "set-cookie")
                    .ifPresent(cookie -> cookieHeader = "Cookie: " + cookie.split(";", -1)[0] + "\r\n");
            return response;
        }

        /** Returns what is wrong with a response, or null. */
        private @Nullable String evaluate(List<String> response) {
            String instance = header(response, Instance.ID_HEADER).orElse(null);
            if (instance == null) {
                return "failed: " + (response.isEmpty() ? "connection closed" : response.getFirst());
            }
            if (instance.startsWith(service.backupName())) {
                return "reached the backup " + instance;
            }
            if (isAnonymous) {
                return null;
            }
            String previous = lastInstance;
            lastInstance = instance;
            return service.stickiness() == Stickiness.NONE
                            || previous == null
                            || previous.equals(instance)
                            || previous.equals(departing)
                    ? null
                    : "moved from " + previous + " to " + instance;
        }

        private void disconnect() {
            try {
                if (connection != null) {
                    connection.close();
                }
            } catch (IOException reset) {
                // The response has been evaluated, so the state of the connection no longer matters.
            }
            connection = null;
        }

        @Override
        public String toString() {
            return "the %s client %s of %s"
                    .formatted(keepsConnection ? "keep-alive" : "reconnecting", address, service.name());
        }
    }

    private static Optional<String> header(List<String> response, String name) {
        return response.stream()
                .filter(line -> line.startsWith(name + ": "))
                .map(line -> line.substring(name.length() + 2))
                .findFirst();
    }
}
