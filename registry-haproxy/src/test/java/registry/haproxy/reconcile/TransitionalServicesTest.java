package registry.haproxy.reconcile;

import static java.util.stream.Collectors.toMap;
import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.HaproxyReport.Applied;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

class TransitionalServicesTest {
    private static final List<ServiceConfig> DB = services("db: {}");
    private static final List<ServiceConfig> BOTH = services("db: {}, front: {service: web}");
    private static final Map<String, Applied> IDLE_DB = Map.of("db", Applied.NONE);

    private final TransitionalServices transitional = new TransitionalServices();

    @Test
    void listsNewServiceUntilItIsReported() {
        transitional.retain(DB, IDLE_DB, Set.of("db"), 0);

        assertThat(transitional.update(DB, BOTH)).containsExactly("web");
        assertThat(transitional.update(BOTH, BOTH)).isEmpty();
    }

    @Test
    void forgetsServiceOfRejectedEdit() {
        transitional.update(DB, BOTH);
        transitional.retain(DB, IDLE_DB, Set.of("db"), 0);

        assertThat(transitional.update(DB, DB)).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"false, web", "true, *"})
    void listsRemovedServiceWhileOldWorkerMayUseIt(boolean isRestarted, String name) {
        if (!isRestarted) {
            transitional.update(BOTH, BOTH);
        }
        transitional.retain(DB, IDLE_DB, Set.of("db", "front"), 0);
        assertThat(transitional.update(DB, DB)).containsExactly(name);

        transitional.retain(DB, IDLE_DB, Set.of("db"), 0);
        assertThat(transitional.update(DB, DB)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"db: {}", "db: {}, web: {datacenter: dc2}"})
    void listsRemovedServiceForItsDrainTimeWithoutMaster(String entries) {
        List<ServiceConfig> before = services("db: {}, web: {drain: 1m}");
        List<ServiceConfig> after = services(entries);
        Map<String, Applied> idle = after.stream().collect(toMap(ServiceConfig::key, _ -> Applied.NONE));
        long drainNanos = Duration.ofMinutes(1).toNanos();
        transitional.update(before, before);
        transitional.keepForDrain(before, 0);

        transitional.retain(after, idle, idle.keySet(), drainNanos - 1);
        assertThat(transitional.update(after, after)).containsExactly("web");

        transitional.retain(after, idle, idle.keySet(), drainNanos);
        assertThat(transitional.update(after, after)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"db: {service: postgres}", "db: {datacenter: dc2}"})
    void listsFormerServiceOfBackendWhileUnknownInstanceIsBusy(String entry) {
        List<ServiceConfig> replaced = services(entry);
        transitional.update(DB, DB);

        transitional.retain(replaced, Map.of("db", new Applied(1, List.of(Applied.ANY), List.of())), Set.of("db"), 0);
        assertThat(transitional.update(replaced, replaced)).containsExactly("db");

        transitional.retain(replaced, IDLE_DB, Set.of("db"), 0);
        assertThat(transitional.update(replaced, replaced)).isEmpty();
    }

    private static List<ServiceConfig> services(String entries) {
        return ConfigReader.parse(Path.of("/in.yaml"), "services: {" + entries + "}")
                .services();
    }
}
