package registry.haproxy.status;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Applied;
import registry.api.HaproxyReport.Backend;
import registry.api.HealthCheck;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.client.UrlQuery;

/**
 * Decides whether a report must be written although only its {@linkplain Applied#index indexes} have changed. A
 * service's index also advances with the output of its checks, which must cause no write. A command waits only for the
 * index at which an instance entered maintenance or became healthy. The backend's own query cannot find these changes,
 * because it may not select that instance. Not thread-safe.
 */
final class IndexChanges {
    private record Entry(List<Check> checks, long passingIndex) {
        LongStream awaitedIndexes() {
            LongStream maintenance = checks.stream()
                    .filter(check -> HealthCheck.isMaintenance(check.checkId()))
                    .mapToLong(Check::createIndex);
            return LongStream.concat(maintenance, LongStream.of(passingIndex));
        }
    }

    private record Check(String checkId, long createIndex) {}

    private final Duration requestTimeout;

    /** The index of each backend up to which the written report is sufficient. */
    private final Map<String, Long> covered = new HashMap<>();

    IndexChanges(Duration requestTimeout) {
        this.requestTimeout = requestTimeout;
    }

    static HaproxyReport withoutIndexes(HaproxyReport report) {
        return report.withServices(report.services().stream()
                .map(each -> each.withApplied(each.applied().withoutIndex()))
                .toList());
    }

    void onWritten(HaproxyReport report) {
        covered.clear();
        report.services()
                .forEach(backend -> covered.put(backend.key(), backend.applied().index()));
    }

    /** Returns whether a command may be waiting for an index of this report. Sends a query for each new index. */
    boolean isAwaited(HaproxyReport report, RegistryClient agent) throws InterruptedException {
        for (Backend backend : report.services()) {
            long before = covered.getOrDefault(backend.key(), 0L);
            long index = backend.applied().index();
            if (index < before || (index > before && mayHaveChanged(backend.service(), before, index, agent))) {
                return true;
            }
            covered.put(backend.key(), index);
        }
        return false;
    }

    private boolean mayHaveChanged(String service, long after, long upTo, RegistryClient agent)
            throws InterruptedException {
        try {
            var response = agent.get(UrlQuery.path("/v1/health/service/", service) + "?passing-index", requestTimeout);
            return !response.isOk()
                    || Stream.of(Json.read(response.body(), Entry[].class))
                            .flatMapToLong(Entry::awaitedIndexes)
                            .anyMatch(index -> index > after && index <= upTo);
        } catch (IOException | UncheckedIOException e) {
            // The write that follows reports an unreachable agent.
            return true;
        }
    }
}
