package registry.haproxy.status;

import com.sun.net.httpserver.Headers;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.jspecify.annotations.Nullable;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Backend;
import registry.common.client.BrowserDetector;
import registry.common.os.TextFiles;

/** An HTTP server that exposes the latest status report as Prometheus metrics at {@code /metrics}. */
public final class StatusServer implements AutoCloseable {
    /**
     * A metric definition, parsed from one line of {@code metrics.txt}. The header of that file describes the columns.
     */
    private record Metric(String name, String type, boolean perService, String help) {
        static Metric parse(String line) {
            String[] columns = line.split(" ?\\| ?", -1);
            return new Metric(columns[0], columns[1], columns[2].equals("service"), columns[3]);
        }
    }

    private static final List<Metric> METRICS = TextFiles.resource(StatusServer.class, "metrics.txt")
            .lines()
            .filter(line -> !line.isBlank() && !line.startsWith("#"))
            .map(Metric::parse)
            .toList();

    private final StatusBoard board;
    private final HttpServer server;
    private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();

    public StatusServer(InetSocketAddress address, StatusBoard board) throws IOException {
        this.board = board;
        try {
            var resolved = new InetSocketAddress(address.getHostString(), address.getPort());
            server = HttpServer.create(resolved, 0);
        } catch (IOException e) {
            throw new IOException("failed to listen on " + address + ": " + e.getMessage(), e);
        }
        server.setExecutor(threads);
        server.createContext("/", this::handle);
        server.start();
    }

    /**
     * Returns whether a request may be part of a DNS rebinding attack. That is the case if it comes from a browser and
     * its {@code Host} header is neither an IP address nor an unqualified host name.
     */
    private static boolean isDnsRebinding(Headers headers) {
        String host = String.valueOf(headers.getFirst("Host")).replaceFirst(":[0-9]*$", "");
        return BrowserDetector.isBrowser(headers::getFirst) && !host.matches("[^.]*|[0-9.]+|\\[.*]");
    }

    private record Response(int status, String type, String text) {}

    private Response respond(HttpExchange exchange) {
        if (isDnsRebinding(exchange.getRequestHeaders())) {
            return new Response(
                    403,
                    "text/plain",
                    "request rejected to prevent DNS rebinding; in a browser, use a URL with an "
                            + "IP address or an unqualified host name, such as localhost\n");
        }
        return exchange.getRequestURI().getPath().equals("/metrics")
                ? metrics(board.latest())
                : new Response(404, "text/plain", "not found; metrics are at /metrics\n");
    }

    private void handle(HttpExchange exchange) throws IOException {
        try (exchange) {
            Response response = respond(exchange);
            byte[] body = response.text().getBytes(StandardCharsets.UTF_8);
            exchange.getResponseHeaders().set("Content-Type", response.type());
            boolean head = exchange.getRequestMethod().equals("HEAD");
            exchange.sendResponseHeaders(response.status(), head ? -1 : body.length);
            if (!head) {
                exchange.getResponseBody().write(body);
            }
        }
    }

    /** Formats the metrics. Labels need no escaping, because service keys contain no special characters. */
    private Response metrics(HaproxyReport report) {
        var out = new StringBuilder();
        for (Metric metric : METRICS) {
            String name = metric.name();
            out.append("# HELP %s %s\n# TYPE %s %s\n".formatted(name, metric.help(), name, metric.type()));
            if (metric.perService()) {
                for (Backend backend : report.services()) {
                    String labels = "{service=\"" + backend.key() + "\"} ";
                    out.append(name + labels + value(name, backend) + "\n");
                }
            } else {
                out.append(name + " " + value(name, report) + "\n");
            }
        }
        return new Response(200, "text/plain; version=0.0.4; charset=utf-8", out.toString());
    }

    private static long value(String metric, HaproxyReport report) {
        return switch (metric) {
            case "registry_haproxy_in_sync" -> report.inSync() ? 1 : 0;
            case "registry_haproxy_reloads_total" -> report.reloads();
            case "registry_haproxy_changes_total" -> report.changes();
            case "registry_haproxy_errors_total" -> report.errors();
            default -> throw new IllegalArgumentException("unknown metric: " + metric);
        };
    }

    private static Number value(String metric, Backend backend) {
        return switch (metric) {
            case "registry_haproxy_service_instances" -> backend.instances();
            case "registry_haproxy_service_draining" -> backend.drained();
            case "registry_haproxy_service_skipped" -> backend.skipped();
            case "registry_haproxy_service_stale" -> backend.stale() ? 1 : 0;
            case "registry_haproxy_service_failed_requests_percent" -> backend.failedPercent();
            case "registry_haproxy_service_query_failed" -> backend.error() == null ? 0 : 1;
            case "registry_haproxy_service_last_response_age_seconds" -> ageSeconds(backend.lastResponseAt());
            default -> throw new IllegalArgumentException("unknown metric: " + metric);
        };
    }

    private static double ageSeconds(@Nullable Instant since) {
        return since == null
                ? Double.NaN
                : Duration.between(since, Instant.now()).toMillis() / 1000.0;
    }

    @Override
    public void close() {
        server.stop(0);
        threads.close();
    }
}
