package registry.haproxy.reconcile;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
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
        transitional.retain(DB, IDLE_DB, Set.of("db"));

        assertThat(transitional.update(DB, BOTH)).containsExactly("web");
        assertThat(transitional.update(BOTH, BOTH)).isEmpty();
    }

    @Test
    void forgetsServiceOfRejectedEdit() {
        transitional.update(DB, BOTH);
        transitional.retain(DB, IDLE_DB, Set.of("db"));

        assertThat(transitional.update(DB, DB)).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"false, web", "true, *"})
    void listsRemovedServiceWhileOldWorkerMayUseIt(boolean isRestarted, String name) {
        if (!isRestarted) {
            transitional.update(BOTH, BOTH);
        }
        transitional.retain(DB, IDLE_DB, Set.of("db", "front"));
        assertThat(transitional.update(DB, DB)).containsExactly(name);

        transitional.retain(DB, IDLE_DB, Set.of("db"));
        assertThat(transitional.update(DB, DB)).isEmpty();
    }

    @Test
    void listsFormerServiceOfBackendWhileUnknownInstanceIsBusy() {
        List<ServiceConfig> replaced = services("db: {service: postgres}");
        transitional.update(DB, DB);

        transitional.retain(replaced, Map.of("db", new Applied(1, List.of(Applied.ANY), List.of())), Set.of("db"));
        assertThat(transitional.update(replaced, replaced)).containsExactly("db");

        transitional.retain(replaced, IDLE_DB, Set.of("db"));
        assertThat(transitional.update(replaced, replaced)).isEmpty();
    }

    private static List<ServiceConfig> services(String entries) {
        return ConfigReader.parse(Path.of("/in.yaml"), "services: {" + entries + "}")
                .services();
    }
}
