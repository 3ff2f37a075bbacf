package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.agent.local.LocalFixture.NO_DEFINITIONS;
import static registry.agent.local.LocalFixture.await;
import static registry.agent.local.LocalFixture.service;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;
import static registry.api.CheckStatus.WARNING;
import static registry.common.acl.Authorizer.ALLOW_ALL;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.check.CheckDefinition;
import registry.agent.check.Checks;
import registry.api.CheckStatus;
import registry.api.HealthCheck;
import registry.api.NodeService;
import registry.common.task.VirtualClock;
import tools.jackson.databind.node.ObjectNode;

class AliasChecksTest {
    private static final Duration HOUR = Duration.ofHours(1);

    private final FakeServers servers = new FakeServers();
    private final VirtualClock clock = new VirtualClock();

    @AutoClose
    private LocalFixture local;

    @BeforeEach
    void open(@TempDir Path dir) throws Exception {
        local = LocalFixture.open(dir, servers, clock, NO_DEFINITIONS);
        await(() -> assertThat(local.state.nameProblem()).isEmpty());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "web"})
    void nodeAliasFollowsItsTargetBesideAnotherAlias(String otherOwner) {
        register("db", Checks.ttl("beat", HOUR));
        register("web");
        local.state.addCheck(ALLOW_ALL, Checks.alias("one", "", "web"));
        local.state.addCheck(ALLOW_ALL, Checks.onService(Checks.alias("other", "", "db"), otherOwner));

        for (CheckStatus status : List.of(PASSING, CRITICAL, WARNING, PASSING)) {
            local.state.updateTtl(ALLOW_ALL, "beat", status, "");

            assertThat(local.state.checks().get("other").status()).isEqualTo(status.toString());
            assertThat(local.state.checks().get("one").status())
                    .isEqualTo(otherOwner.isEmpty() ? "passing" : status.toString());
        }
    }

    @Test
    void remoteAliasIgnoresThresholdsAndInterval() {
        setRemote("passing", "");
        register(
                "web",
                remoteAlias(json -> json.put("SuccessBeforePassing", 100)
                        .put("FailuresBeforeCritical", 100)
                        .put("Interval", "1h")));
        await(() -> assertThat(alias().status()).isEqualTo("passing"));

        setRemote("critical", "");

        await(() -> assertThat(alias().status()).isEqualTo("critical"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"no servers", "outdated target", "failing target"})
    void remoteAliasDeregistersOnlyForAFailure(String cause) {
        setRemote("critical", cause.equals("outdated target") ? HealthCheck.OUTDATED_OUTPUT : "");
        if (cause.equals("no servers")) {
            servers.down();
        }
        register("web", remoteAlias(json -> json.put("DeregisterCriticalServiceAfter", "1m")));
        await(() -> assertThat(alias().output()).isNotEmpty());

        clock.advance(Duration.ofMinutes(2));

        assertThat(local.state.services()).hasSize(cause.equals("failing target") ? 0 : 1);
    }

    @Test
    void outageOfTheServersEndsThePeriodOfARemoteAlias() {
        setRemote("critical", "");
        register("web", remoteAlias(json -> json.put("DeregisterCriticalServiceAfter", "1m")));
        await(() -> assertThat(alias().output()).startsWith("Aliased check"));

        servers.down();
        await(() -> assertThat(alias().output()).startsWith("Failure checking"));
        clock.advance(Duration.ofMinutes(2));

        assertThat(local.state.services()).containsOnlyKeys("web");
    }

    private void register(String id, CheckDefinition... checks) {
        local.state.addService(ALLOW_ALL, service(id, id, checks), false);
    }

    private static CheckDefinition remoteAlias(Consumer<ObjectNode> fields) {
        return Checks.check(
                "alias", json -> fields.accept(json.put("AliasNode", "n2").put("AliasService", "db")));
    }

    private HealthCheck alias() {
        return local.state.checks().get("alias");
    }

    private void setRemote(String status, String output) {
        servers.registerExternally("n2", NodeService.of("db", "db", List.of(), null, 80), HealthCheck.of(check -> {
            check.node = "n2";
            check.checkId = "beat";
            check.name = "beat";
            check.serviceId = "db";
            check.status = status;
            check.output = output;
        }));
    }
}
