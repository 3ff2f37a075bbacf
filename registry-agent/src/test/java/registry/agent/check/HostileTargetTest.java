package registry.agent.check;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.api.CheckStatus.PASSING;

import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import registry.agent.outbound.OutboundTls;
import registry.common.tls.ClientTls;

/** Runs the network checks against targets that never stop sending and never read. */
@Tag("verify")
final class HostileTargetTest {
    private static final String OK = "HTTP/1.1 200 OK\r\n";
    private static final String GZIP = OK + "Content-Encoding: gzip\r\n\r\n";
    private static final String GZIP_HEADER = hex("1f8b0800000000000003");
    private static final String SETTINGS = hex("000000040000000000");
    private static final Duration NO_TIMEOUT = Duration.ofHours(1);

    private static SSLContext tls;
    private final Queue<AutoCloseable> sockets = new ConcurrentLinkedQueue<>();

    /** An endless response, which a parser accepts without making progress. */
    enum Flood {
        CONTINUE("", "HTTP/1.1 100 Continue\r\n\r\n", "critical"),
        BODY(OK + "\r\n", "x", "passing"),
        CHUNK_EXTENSIONS(OK + "Transfer-Encoding: chunked\r\n\r\n", "1;" + "e".repeat(4000) + "\r\nx\r\n", "passing"),
        GZIP_BLOCKS(GZIP + GZIP_HEADER, hex("0208208000"), "passing"),
        GZIP_MEMBERS(GZIP, GZIP_HEADER + hex("03000000000000000000"), "passing"),
        GZIP_FILE_NAME(GZIP + hex("1f8b0808000000000003"), "x", "passing"),
        PINGS(SETTINGS, hex("000008060000000000") + "12345678", "critical"),
        UNKNOWN_FRAMES(SETTINGS, hex("000000f00000000000"), "critical");

        final String start;
        final String unit;
        final String status;

        Flood(String start, String unit, String status) {
            this.start = start;
            this.unit = unit;
            this.status = status;
        }

        List<Check> checks(String address, boolean useTls) {
            return start.equals(SETTINGS) ? http2Checks(address, useTls) : List.of(http(address, useTls, ""));
        }

        void send(OutputStream out) throws IOException {
            out.write(start.getBytes(ISO_8859_1));
            byte[] block = unit.repeat(16_000 / unit.length()).getBytes(ISO_8859_1);
            while (true) {
                out.write(block);
            }
        }
    }

    private interface Behavior {
        void send(OutputStream out) throws IOException;
    }

    @BeforeAll
    static void createCertificate(@TempDir Path dir) throws Exception {
        tls = SelfSignedTls.context(dir);
    }

    @AfterEach
    void closeSockets() throws Exception {
        for (AutoCloseable socket : sockets) {
            socket.close();
        }
    }

    @Test
    void everyCheckEndsAtItsTimeout() throws Exception {
        Map<String, FutureTask<CheckResult>> runs = new LinkedHashMap<>();
        Duration timeout = Duration.ofSeconds(2);
        for (boolean useTls : List.of(false, true)) {
            for (Flood flood : Flood.values()) {
                for (Behavior behavior : List.<Behavior>of(flood::send, out -> drip(out, flood.start, flood.unit))) {
                    for (Check check : flood.checks(serve(useTls, behavior), useTls)) {
                        runs.put(flood + " " + check, start(check, timeout));
                    }
                }
            }
            Check upload = http(serve(useTls, _ -> {}), useTls, "x".repeat(8 << 20));
            runs.put("unread request, TLS " + useTls, start(upload, timeout));
        }
        String address = serve(false, out -> drip(out, hex("1603033fff"), "x"));
        for (Check check : Stream.concat(
                        Stream.of(new TcpCheck(address, true), http(address, true, "")),
                        http2Checks(address, true).stream())
                .toList()) {
            runs.put("slow handshake " + check, start(check, timeout));
        }

        await().untilAsserted(() ->
                assertThat(runs.keySet()).allMatch(name -> runs.get(name).isDone()));
        assertThat(runs.keySet()).allMatch(name -> runs.get(name).state() == Future.State.SUCCESS);
    }

    /** The exception is a flood of pings, which can block the check in a write. */
    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "PINGS")
    void floodEndsBeforeTheTimeout(Flood flood) throws Exception {
        var run = start(flood.checks(serve(false, flood::send), false).getFirst(), NO_TIMEOUT);

        await().until(run::isDone);

        assertThat(run.get().status()).hasToString(flood.status);
    }

    /** A slow host only increases the time, so this lower bound cannot fail by chance. */
    @Test
    void floodedChecksShareOneRate() throws Exception {
        Check check = http(serve(false, Flood.BODY::send), false, "");
        long startNanos = System.nanoTime();

        for (var run : Stream.generate(() -> start(check, NO_TIMEOUT)).limit(8).toList()) {
            assertThat(run.get().status()).isEqualTo(PASSING);
        }

        assertThat(Duration.ofNanos(System.nanoTime() - startNanos))
                .as("the time to read 8 MiB at 16 MiB per second")
                .isGreaterThan(Duration.ofMillis(500));
    }

    @Test
    void largePagesAreReadToTheirEnd() throws Exception {
        String page = "x".repeat(1_000_000) + "the end";
        String chunk = "c8\r\n" + "x".repeat(200) + "\r\n";
        List<FutureTask<CheckResult>> runs = new ArrayList<>();
        for (String response : List.of(
                OK + "Content-Length: " + page.length() + "\r\n\r\n" + page,
                OK + "Transfer-Encoding: chunked\r\n\r\n" + chunk.repeat(5000) + "7\r\nthe end\r\n0\r\n\r\n")) {
            for (boolean useTls : List.of(false, true)) {
                String address = serve(useTls, out -> out.write(response.getBytes(ISO_8859_1)));
                runs.add(start(http(address, useTls, ""), NO_TIMEOUT));
            }
        }

        for (FutureTask<CheckResult> run : runs) {
            assertThat(run.get().status()).isEqualTo(PASSING);
            assertThat(run.get().output()).endsWith("xthe end");
        }
    }

    /** The pages are more than the shared rate lets the checks read before their timeout. */
    @Test
    void manyLargePagesPassBesideEndlessTargets() throws Exception {
        byte[] page = (OK + "Content-Length: 1000000\r\n\r\n" + "x".repeat(1_000_000)).getBytes(ISO_8859_1);
        Check endless = http(serve(false, Flood.GZIP_BLOCKS::send), false, "");
        List<Check> checks = new ArrayList<>(Collections.nCopies(4, endless));
        for (boolean useTls : List.of(true, false)) {
            Check check = http(serve(useTls, out -> out.write(page)), useTls, "");
            checks.addAll(Collections.nCopies(useTls ? 2 : 60, check));
        }
        Duration timeout = Duration.ofSeconds(3);

        // Retry, because on a slow host a check can time out before the response starts.
        await().untilAsserted(() -> {
            List<CheckResult> results = new ArrayList<>();
            for (var run : checks.stream().map(check -> start(check, timeout)).toList()) {
                results.add(run.get());
            }
            assertThat(results.subList(4, results.size()))
                    .allMatch(result -> result.status() == PASSING)
                    .allMatch(result -> result.output().endsWith("xxx"));
        });
    }

    @Test
    void endlessHttpsBodyPassesAtTheTimeout() throws Exception {
        Check check = http(serve(true, out -> drip(out, OK + "\r\n", "x")), true, "");

        // Retry, because on a slow host the check can time out before the response starts.
        await().untilAsserted(() ->
                assertThat(start(check, Duration.ofSeconds(1)).get().output()).contains("200 OK Output: xx"));
    }

    private static Check http(String address, boolean useTls, String body) {
        return new HttpCheck((useTls ? "https://" : "http://") + address, "PUT", Map.of(), body, false);
    }

    private static List<Check> http2Checks(String address, boolean useTls) {
        // An HTTP/2 ping uses TLS by default.
        return useTls
                ? List.of(new GrpcCheck(address, true), new H2PingCheck(address))
                : List.of(new GrpcCheck(address, false));
    }

    private static FutureTask<CheckResult> start(Check check, Duration timeout) {
        var options = new OutboundTls.Options(ClientTls.INSECURE, "");
        var run = new FutureTask<>(() -> check.run(Checks.context(options, timeout, 100)));
        Thread.startVirtualThread(run);
        return run;
    }

    private static void drip(OutputStream out, String start, String unit) throws IOException {
        out.write(start.getBytes(ISO_8859_1));
        for (int i = 0; ; i++) {
            out.write(unit.charAt(i % unit.length()));
            LockSupport.parkNanos(Duration.ofMillis(100).toNanos());
        }
    }

    /** Starts a target that keeps its connections open until the test ends. Returns its address. */
    private String serve(boolean useTls, Behavior behavior) throws IOException {
        var server = new ServerSocket(0, 100, InetAddress.getLoopbackAddress());
        server.setReceiveBufferSize(2048);
        sockets.add(server);
        Thread.ofPlatform().daemon().start(new FutureTask<>(() -> {
            while (true) {
                Socket socket = server.accept();
                sockets.add(socket);
                Thread.ofPlatform().daemon().start(new FutureTask<>(() -> {
                    behavior.send((useTls ? secure(socket) : socket).getOutputStream());
                    return true;
                }));
            }
        }));
        return "127.0.0.1:" + server.getLocalPort();
    }

    private static Socket secure(Socket plain) throws IOException {
        var socket = (SSLSocket) tls.getSocketFactory().createSocket(plain, null, false);
        socket.startHandshake();
        return socket;
    }

    private static String hex(String digits) {
        return new String(HexFormat.of().parseHex(digits), ISO_8859_1);
    }
}
