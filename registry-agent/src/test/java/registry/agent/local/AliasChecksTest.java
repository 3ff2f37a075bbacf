package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.agent.local.LocalFixture.NO_DEFINITIONS;
import static registry.agent.local.LocalFixture.await;
import static registry.agent.local.LocalFixture.service;
import static registry.common.acl.Authorizer.ALLOW_ALL;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.check.CheckDefinition;
import registry.agent.check.Checks;
import registry.common.task.VirtualClock;

class AliasChecksTest {
    private static final Duration HOUR = Duration.ofHours(1);

    private final FakeServers servers = new FakeServers();
    private final VirtualClock clock = new VirtualClock();

    @AutoClose private LocalFixture local;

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
        local.state.addCheck(
                ALLOW_ALL, Checks.onService(Checks.alias("other", "", "db"), otherOwner));

        for (String status : List.of("passing", "critical", "warning", "passing")) {
            local.state.updateTtl(ALLOW_ALL, "beat", status, "");

            assertThat(local.state.checks().get("other").status()).isEqualTo(status);
            assertThat(local.state.checks().get("one").status())
                    .isEqualTo(otherOwner.isEmpty() ? "passing" : status);
        }
    }

    private void register(String id, CheckDefinition... checks) {
        local.state.addService(ALLOW_ALL, service(id, id, checks), false);
    }
}
