package registry.agent.check;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;
import static registry.testsupport.Waits.WAKEUP_SECONDS;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.local.FakeServers;
import registry.agent.token.AgentTokenClient;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.ErrorTexts;
import registry.api.HealthCheck;
import registry.api.NodeService;
import registry.common.tls.TlsFiles;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.ServerClient;
import registry.server.catalog.CatalogEndpoint;

class RemoteAliasCheckTest {
    private final FakeServers servers = new FakeServers();
    private final BlockingQueue<CheckResult> results = new LinkedBlockingQueue<>();
    private final CheckScheduler scheduler =
            new CheckScheduler(CheckKind.ALL, new SplittableRandom(1), 4096, TlsFiles.NONE);

    @Test
    void mirrorsServiceOnAnotherNode() throws Exception {
        CheckScheduler.Job job =
                scheduler.start(Checks.alias("al", "n2", "web"), () -> CRITICAL, false, servers, results::add);
        try {
            assertThat(results.poll(WAKEUP_SECONDS, SECONDS))
                    .isEqualTo(
                            CheckResult.critical(
                                    "Service web could not be found on node n2. If it exists, give the check a token with the permission node:read and service:read."));

            servers.registerExternally("n2", web());
            assertThat(results.poll(WAKEUP_SECONDS, SECONDS)).isEqualTo(CheckResult.passing("No checks found."));

            servers.registerExternally("n2", web(), check("critical"));
            assertThat(results.poll(WAKEUP_SECONDS, SECONDS))
                    .isEqualTo(CheckResult.critical("Aliased check \"alive\" failing: out"));
        } finally {
            job.stop();
        }
    }

    @Test
    void nodeWithoutChecksPassesOnlyWhileItExists() throws Exception {
        ServerClient timingOut = request -> servers.call(request.waiting(0, Duration.ZERO));
        var context = new Check.Context(Checks.alias("al", "n2", ""), null, Duration.ZERO, 4096, timingOut);
        var alias = new RemoteAliasCheck();
        CheckResult missing = CheckResult.critical(
                "Node n2 could not be found. If it exists, give the check a token with the permission node:read.");
        assertThat(alias.run(context)).isEqualTo(missing);

        servers.registerExternally("n2", null);
        assertThat(alias.run(context)).isEqualTo(CheckResult.passing("No checks found."));

        servers.write(CatalogEndpoint.DEREGISTER, Credential.NONE, new CatalogDeregistration("dc1", "n2", "", ""));
        assertThat(alias.run(context)).isEqualTo(missing);
    }

    @Test
    void readsFromAnyServerWhileThereIsNoLeader() throws Exception {
        servers.registerExternally("n2", web(), check("passing"));
        ServerClient withoutLeader = request -> {
            if (!request.allowsStale()) {
                throw ApiException.noLeader();
            }
            return servers.call(request);
        };

        assertThat(new RemoteAliasCheck().run(context(withoutLeader)).status()).isEqualTo(PASSING);
    }

    @ParameterizedTest
    @CsvSource({"new, passing", "old, critical"})
    void failsForADeletedTokenOnlyIfItWasNotReplaced(String nextToken, String status) throws Exception {
        servers.registerExternally("n2", web(), check("passing"));
        var token = new AtomicReference<>("old");
        var isDeleted = new AtomicBoolean();
        ServerClient rotating = request -> {
            if (request.minIndex() != 0) {
                token.set(nextToken);
                isDeleted.set(true);
            }
            if (isDeleted.get() && request.token().equals("old")) {
                throw new ApiException(ApiException.Kind.FORBIDDEN, ErrorTexts.ACL_NOT_FOUND);
            }
            return servers.call(request);
        };
        Check.Context context = context(new AgentTokenClient(rotating, token::get));
        var alias = new RemoteAliasCheck();
        assertThat(alias.run(context).status()).isEqualTo(PASSING);

        assertThat(alias.run(context).status()).hasToString(status);
    }

    @Test
    void seesTheChecksOfAServiceThatIsRegisteredBetweenItsQueries() throws Exception {
        ServerClient registering = request -> {
            ApiResponse response = servers.call(request);
            servers.registerExternally("n2", web(), check("critical"));
            return response;
        };

        assertThat(new RemoteAliasCheck().run(context(registering)).status()).isEqualTo(CRITICAL);
    }

    @ParameterizedTest
    @CsvSource({"true, 60", "false, 5"})
    void waitsOnlyBrieflyForAServiceWithoutChecks(boolean hasCheck, int seconds) throws Exception {
        servers.registerExternally("n2", web());
        if (hasCheck) {
            servers.registerExternally("n2", web(), check("passing"));
        }
        List<Duration> waits = new ArrayList<>();
        ServerClient timingOut = request -> {
            if (request.minIndex() != 0) {
                waits.add(request.maxWait());
            }
            return servers.call(request.waiting(0, Duration.ZERO));
        };
        var alias = new RemoteAliasCheck();

        alias.run(context(timingOut));
        alias.run(context(timingOut));

        assertThat(waits).containsExactly(Duration.ofSeconds(seconds));
    }

    // A change of the token's permissions can change the checks without raising the index.
    @ParameterizedTest
    @CsvSource({"7, 7", "5, 0"})
    void followsTheChecksIfTheIndexDoesNotRise(long index, long nextMinIndex) throws Exception {
        servers.registerExternally("n2", web(), check("passing"));
        List<Long> minIndexes = new ArrayList<>();
        ServerClient notRising = request -> {
            minIndexes.add(request.minIndex());
            return servers.call(request.waiting(0, Duration.ZERO)).withIndex(minIndexes.size() == 1 ? 7 : index);
        };
        var alias = new RemoteAliasCheck();
        assertThat(alias.run(context(notRising)).status()).isEqualTo(PASSING);

        servers.registerExternally("n2", web(), check("critical"));

        assertThat(alias.run(context(notRising)).status()).isEqualTo(CRITICAL);
        alias.run(context(notRising));
        alias.run(context(notRising));
        assertThat(minIndexes).containsExactly(0L, 7L, nextMinIndex, index);
    }

    private static Check.Context context(ServerClient client) {
        return new Check.Context(Checks.alias("al", "n2", "web"), null, Duration.ZERO, 4096, client);
    }

    private static NodeService web() {
        return NodeService.of("web", "web", List.of(), null, 80);
    }

    private static HealthCheck check(String status) {
        return HealthCheck.of(check -> {
            check.node = "n2";
            check.checkId = "a";
            check.name = "alive";
            check.status = status;
            check.output = "out";
            check.serviceId = "web";
            check.serviceName = "web";
            check.type = "ttl";
        });
    }
}
