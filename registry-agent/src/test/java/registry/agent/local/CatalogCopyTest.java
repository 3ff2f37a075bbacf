package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.check.Checks;
import registry.agent.local.CatalogWrite.Deregister;
import registry.agent.local.CatalogWrite.Register;
import registry.api.CheckStatus;
import registry.api.HealthCheck;
import registry.api.NodeService;
import registry.common.task.Clock;

class CatalogCopyTest {
    private static final Registrant CLIENT = Registrant.startup(LocalState.Source.API);

    private final CatalogCopy copy = new CatalogCopy();
    private String token = "";
    private final LocalTables tables = new LocalTables(LocalFixture.node(), _ -> token);

    @Test
    void reportOfReplacedInstanceOmitsCheckThatHasMovedToAnotherService() {
        copy.apply(registration(80, List.of(check("Removed"), check("moved"))));

        List<CatalogWrite> reports =
                copy.planReports("web", List.of(registration(81, List.of()), Deregister.ofCheck("removed")));

        assertThat(reports).flatMap(CatalogWrite::checkIds).containsExactly("Removed");
    }

    @Test
    void sendsNodeOnlyWithItsOwnGroupAndOnlyOnce() {
        assertThat(push("web")).isEmpty();
        assertThat(push(LocalTables.NODE)).containsExactly("put");
        assertThat(push(LocalTables.NODE)).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({
        "'', web, 80, put web sick",
        "'', web, 81, put web sick healthy",
        "'', api, 80, put web sick healthy",
        "secret, web, 80, put web sick",
        "secret, api, 80, remove web;put web sick healthy"
    })
    void resendsPassingChecksOnlyWithReplacedInstance(String ownToken, String name, int port, String writes) {
        token = ownToken;
        push(LocalTables.NODE);
        register("web", "web", 80, "healthy", "sick");
        LocalFixture.setResult(tables.checkEntry("healthy"), CheckStatus.PASSING, "", Clock.SYSTEM);
        assertThat(push("web")).containsExactly("put web sick healthy");
        assertThat(push("web")).isEmpty();

        copy.invalidate(new ChangeSet(
                register("web", name, port, "healthy", "sick").services().getFirst()));

        assertThat(push("web")).containsExactly(writes.split(";"));
    }

    @Test
    void removesServiceWithoutListingItsChecks() {
        register("Web", "web", 80, "ttl");
        push("web");

        tables.removeService(CLIENT.authority(), "web");

        assertThat(push("web")).containsExactly("remove Web");
    }

    @Test
    void removesObsoleteCheckAfterRegisteringItsSuccessor() {
        register("web", "web", 80, "old");
        push("web");

        register("web", "web", 80, "new");

        assertThat(push("web")).containsExactly("put new", "remove old");
    }

    @ParameterizedTest
    @CsvSource({"'', put api ttl", "secret, remove ttl;put api ttl"})
    void movedCheckStaysUntilItsNewServiceReplacesItOrIsRejected(String ownToken, String writes) {
        token = ownToken;
        push(LocalTables.NODE);
        register("web", "web", 80, "ttl");
        push("web");

        register("web", "web", 80);
        register("api", "api", 80, "ttl");

        assertThat(push("web")).isEmpty();
        assertThat(copy.plan("web", tables, "api"::equals)).containsExactly(Deregister.ofCheck("ttl"));
        assertThat(push("api")).containsExactly(writes.split(";"));
    }

    private ChangeSet register(String id, String name, int port, String... checkIds) {
        var checks = Stream.of(checkIds)
                .map(checkId -> Checks.onService(Checks.ttl(checkId, Duration.ofHours(1)), id))
                .toList();
        return tables.putService(CLIENT, LocalFixture.service(id, name, port, List.of(), false), checks, true);
    }

    /** Applies the planned writes of a group, and describes each by its operation, service and checks. */
    private List<String> push(String group) {
        List<CatalogWrite> writes = copy.plan(group, tables, _ -> false);
        copy.startPush(group);
        writes.forEach(copy::apply);
        return writes.stream().map(CatalogCopyTest::describe).toList();
    }

    private static String describe(CatalogWrite write) {
        String checks = String.join(" ", write.checkIds());
        if (write instanceof Register register) {
            return ("put "
                            + (register.service() == null
                                    ? ""
                                    : register.service().id() + " ") + checks)
                    .strip();
        }
        return "remove " + ((Deregister) write).serviceId() + checks;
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
