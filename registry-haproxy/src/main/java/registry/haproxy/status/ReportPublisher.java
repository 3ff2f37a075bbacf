package registry.haproxy.status;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Applied;
import registry.api.HaproxyReport.Backend;
import registry.api.KvPair;
import registry.api.Session;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.client.UrlQuery;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.haproxy.config.LogSanitizer;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * A background loop that publishes the {@link StatusBoard} report under {@code registry-haproxy/} in the registry's
 * key/value store. A session locks the key while the controller and its agent's node are alive. If either fails, the
 * report remains but the lock is released. An unlocked key therefore shows that the controller has stopped reporting.
 */
public final class ReportPublisher implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(ReportPublisher.class);
    private static final Duration PUBLISH_INTERVAL = Duration.ofSeconds(1);
    private static final Duration RETRY_DELAY = Duration.ofSeconds(2);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(3);
    private static final byte[] SESSION_REQUEST = """
            {"Name":"registry-haproxy","TTL":"10s","Behavior":"release","LockDelay":"0s"}\
            """.getBytes(StandardCharsets.UTF_8);
    private static final long RENEW_INTERVAL_NANOS = Duration.ofSeconds(6).toNanos();

    /** How often an unchanged report is written again to refresh its timestamp. */
    private static final long REFRESH_INTERVAL_NANOS = Duration.ofMinutes(1).toNanos();

    /** Long enough for a denial, which ends with the node name. */
    private static final int MAX_ERROR_LENGTH = 500;

    private static final String PERMISSION_HINT =
            " hint=\"set token in the configuration file, or add the agent's node to the token: "
                    + "registry acl token update -id ACCESSOR_ID "
                    + "-append-templated-policy=builtin/registry-haproxy -var=name:NODE\"";

    private static final int MAX_SERVICES = 500;
    private static final int MAX_DIFFERENCES = 20;

    /**
     * The per-service fields that may be omitted from the published report to limit its size. The web UI needs them
     * only for its traffic view.
     */
    private static final List<String> DETAILS = List.of("servers", "excluded", "routes");

    /**
     * The maximum combined size of the {@link #DETAILS} fields of all services. It is a quarter of the default maximum
     * size of a KV value.
     */
    private static final int MAX_DETAIL_BYTES = 128 * 1024;

    /** The size to which a report is reduced. It is just below the default maximum size of a KV value. */
    private static final int MAX_REPORT_BYTES = 500 * 1024;

    private final Path dataDir;
    private final Supplier<List<RegistryClient>> agents;
    private final Supplier<HaproxyReport> report;
    private final Clock clock;
    private final Loop loop;
    private final IndexChanges indexChanges = new IndexChanges(REQUEST_TIMEOUT);

    /** The session ID, or null if there is no session. */
    private @Nullable String session;

    /**
     * The node name that is used in the report and in the report's KV key, or null if not yet known. It is always the
     * node of the first agent, because a fallback agent's node may have a controller with the same data directory.
     */
    private @Nullable String node;

    private long renewedAt;

    /** The last written report without its indexes, or null if the next one must be written even if it is unchanged. */
    private @Nullable HaproxyReport published;

    private byte[] written = {};
    private long publishedAt;
    private List<String> loggedErrors = List.of();

    /**
     * Creates a publisher. Call {@link #start} to start it.
     *
     * @param agents the agents, which are tried in order until one accepts the report
     * @param report supplies the current report
     */
    public ReportPublisher(
            Path dataDir, Supplier<List<RegistryClient>> agents, Supplier<HaproxyReport> report, Clock clock) {
        this.clock = clock;
        this.loop = new Loop("report-publisher", clock, this::step);
        this.dataDir = dataDir;
        this.agents = agents;
        this.report = report;
    }

    public void start() {
        loop.start();
    }

    /** Publishes a changed report without waiting for the next interval. */
    public void wake() {
        loop.wake();
    }

    /** Publishes the report if it has changed. An unchanged one is refreshed once a minute. */
    private Duration step(long now) throws InterruptedException {
        return publish(now) ? PUBLISH_INTERVAL : RETRY_DELAY;
    }

    @Override
    public void close() {
        loop.close();
    }

    private boolean publish(long now) throws InterruptedException {
        List<String> errors = new ArrayList<>();
        String denial = null;
        List<RegistryClient> all = agents.get();
        for (RegistryClient agent : node == null ? all.stream().limit(1).toList() : all) {
            try {
                publish(agent, now);
                loggedErrors = List.of();
                ReportDenial.save(dataDir, null);
                return true;
            } catch (IOException | UncheckedIOException e) {
                if (e instanceof NotFoundException) {
                    // The session has expired, so the next attempt creates another.
                    session = null;
                }
                String hint = e instanceof DeniedException ? PERMISSION_HINT : "";
                String error = LogSanitizer.of(agent.agent() + ": " + e.getMessage(), MAX_ERROR_LENGTH);
                errors.add('"' + error + '"' + hint);
                if (e instanceof DeniedException) {
                    denial = errors.getLast();
                }
            }
        }
        for (String error : errors) {
            if (!loggedErrors.contains(error)) {
                log.warn("failed to publish status report: error={}", error);
            }
        }
        loggedErrors = errors;
        if (denial != null) {
            ReportDenial.save(dataDir, denial);
        }
        return false;
    }

    private void publish(RegistryClient agent, long now) throws IOException, InterruptedException {
        if (session == null || node == null) {
            session = Json.read(put(agent, "/v1/session/create", SESSION_REQUEST), Session.class)
                    .id();
            if (node == null) {
                node = first(agent, "/v1/session/info/" + session, Session[].class)
                        .node();
            }
            renewedAt = now;
            published = null;
        } else if (now - renewedAt >= RENEW_INTERVAL_NANOS) {
            put(agent, "/v1/session/renew/" + session, new byte[0]);
            renewedAt = now;
            if (!Arrays.equals(agent.get(key() + "?raw", REQUEST_TIMEOUT).body(), written)) {
                // Publish again, because a snapshot restore may have brought back an older report.
                published = null;
            }
        }
        HaproxyReport current = withoutTransientFields(report.get());
        HaproxyReport comparable = IndexChanges.withoutIndexes(current);
        if (comparable.equals(published)
                && now - publishedAt < REFRESH_INTERVAL_NANOS
                && !indexChanges.isAwaited(current, agent)) {
            return;
        }
        written = Json.write(bounded(current.publishedBy(node, clock.now())));
        String acquire = key() + "?acquire=" + session;
        String acquired = new String(put(agent, acquire, written), StandardCharsets.UTF_8);
        if (!acquired.strip().equals("true")) {
            // The key is still locked by another session, typically that of a controller that was
            // killed. Destroy that session.
            String holder = first(agent, key(), KvPair[].class).session();
            if (holder != null) {
                put(agent, "/v1/session/destroy/" + holder, new byte[0]);
            }
            throw new IOException("another session had locked the report's KV key; that session was destroyed, "
                    + "and the write will be retried");
        }
        indexChanges.onWritten(current);
        published = comparable;
        publishedAt = now;
    }

    /** Clears {@code errors} and {@code lastResponseAt}, which change constantly and would cause needless writes. */
    private static HaproxyReport withoutTransientFields(HaproxyReport report) {
        return report.with(r -> {
            r.errors = 0;
            r.services = r.services.stream().map(Backend::withoutLastResponse).toList();
        });
    }

    /**
     * Returns a copy of the report that is small enough for a key/value entry, and omits the
     * {@linkplain #withoutTransientFields transient fields}.
     */
    static ObjectNode bounded(HaproxyReport report) {
        ObjectNode bounded = Json.mapper().valueToTree(report);
        bounded.remove("errors");
        ArrayNode services = bounded.withArray("services");
        bounded.put("omittedServices", truncate(services, MAX_SERVICES));
        int remainingBytes = MAX_DETAIL_BYTES;
        for (JsonNode each : services) {
            var service = (ObjectNode) each;
            service.put("omittedDifferences", truncate(service.withArray("differences"), MAX_DIFFERENCES));
            service.remove("lastResponseAt");
            int detailBytes = DETAILS.stream()
                    .mapToInt(field -> Json.write(service.withArray(field)).length)
                    .sum();
            if (detailBytes <= remainingBytes) {
                remainingBytes -= detailBytes;
            } else {
                service.put("detailsOmitted", true).remove(DETAILS);
            }
        }
        shorten(services, Json.write(bounded).length - MAX_REPORT_BYTES);
        return bounded;
    }

    /**
     * Reduces the last services to one example of their failures. A report is largest during an outage. If the registry
     * rejected it, the previous report would still count as current, and would hide the outage.
     */
    private static void shorten(ArrayNode services, int excessBytes) {
        int savedBytes = 0;
        for (int i = services.size() - 1; i >= 0 && savedBytes < excessBytes; i--) {
            var service = (ObjectNode) services.get(i);
            int bytesBefore = Json.write(service).length;
            int omitted = service.get("omittedDifferences").intValue() + truncate(service.withArray("differences"), 1);
            truncate(service.withArray("failingServers"), 1);
            for (JsonNode field : service.path("applied")) {
                if (field instanceof ArrayNode names) {
                    names.removeAll().add(Applied.ANY);
                }
            }
            service.put("omittedDifferences", omitted)
                    .put("detailsOmitted", true)
                    .remove(DETAILS);
            savedBytes += bytesBefore - Json.write(service).length;
        }
    }

    /** Truncates the list, and returns the number of elements removed. */
    private static int truncate(ArrayNode list, int maxSize) {
        int omitted = Math.max(0, list.size() - maxSize);
        for (int i = 0; i < omitted; i++) {
            list.remove(maxSize);
        }
        return omitted;
    }

    /**
     * Returns the API path of the report's KV key, which contains the node name and the data directory. Each controller
     * has its own key, because controllers on the same node cannot share a data directory.
     */
    private String key() {
        return UrlQuery.path("/v1/kv/" + HaproxyReport.KV_PREFIX, node + dataDir.toAbsolutePath());
    }

    /** Returns the first element of the list at a path. */
    private static <T> T first(RegistryClient agent, String path, Class<T[]> type)
            throws IOException, InterruptedException {
        RegistryClient.Response response = agent.get(path, REQUEST_TIMEOUT);
        if (!response.isOk()) {
            throw new IOException("status " + response.status() + " from " + path);
        }
        return Arrays.stream(Json.read(response.body(), type))
                .findFirst()
                .orElseThrow(() -> new IOException("empty response from " + path));
    }

    private static byte[] put(RegistryClient agent, String path, byte[] body) throws IOException, InterruptedException {
        RegistryClient.Response response = agent.put(path, body, REQUEST_TIMEOUT);
        if (!response.isOk()) {
            String error =
                    "status " + response.status() + ": " + response.text().strip();
            throw switch (response.status()) {
                case 403 -> new DeniedException(error);
                case 404 -> new NotFoundException(error);
                default -> new IOException(error);
            };
        }
        return response.body();
    }

    private static final class DeniedException extends IOException {
        DeniedException(String message) {
            super(message);
        }
    }

    private static final class NotFoundException extends IOException {
        NotFoundException(String message) {
            super(message);
        }
    }

    /** The reason why no more reports will follow. */
    public enum Ending {
        /** {@code registry-haproxy} has failed. */
        FAILED,
        /** {@code registry-haproxy} was asked to stop, and leaves HAProxy running. */
        STOPPED,
        /** {@code registry-haproxy} was asked to stop, and stops HAProxy too. */
        STOPPED_WITH_HAPROXY
    }

    /**
     * Marks the report as final after a requested stop, and destroys the session. The report remains, so that the
     * servers know which services have lost this HAProxy. Call this after {@link #close}.
     */
    public void withdraw(Ending ending) {
        if (session != null && node != null) {
            try {
                RegistryClient agent = agents.get().getFirst();
                if (ending != Ending.FAILED) {
                    HaproxyReport last =
                            report.get().publishedBy(node, clock.now()).asFinal(ending == Ending.STOPPED);
                    put(agent, key() + "?acquire=" + session, Json.write(bounded(last)));
                }
                put(agent, "/v1/session/destroy/" + session, new byte[0]);
            } catch (IOException e) {
                log.debug(
                        "failed to withdraw status report, leaving its session to expire: error=\"{}\"", e.toString());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
