package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import registry.agent.local.CatalogWrite.Deregister;
import registry.agent.local.CatalogWrite.Register;
import registry.api.HealthCheck;
import registry.api.NodeService;

class CatalogCopyTest {
    @Test
    void reportOfReplacedInstanceOmitsCheckThatHasMovedToAnotherService() {
        var copy = new CatalogCopy();
        copy.apply(registration(80, List.of(check("Removed"), check("moved"))));

        List<CatalogWrite> reports =
                copy.planReports("web", List.of(registration(81, List.of()), Deregister.ofCheck("removed")));

        assertThat(reports).flatMap(CatalogWrite::checkIds).containsExactly("Removed");
    }

    private static Register registration(int port, List<HealthCheck> checks) {
        NodeService service = NodeService.of(s -> {
            s.id = "web";
            s.service = "web";
            s.port = port;
        });
        return new Register("token", LocalFixture.node(), false, service, checks);
    }

    private static HealthCheck check(String id) {
        return HealthCheck.of(c -> {
            c.checkId = id;
            c.serviceId = "web";
            c.status = HealthCheck.PASSING;
        });
    }
}
