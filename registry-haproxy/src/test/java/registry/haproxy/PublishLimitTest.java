package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.slf4j.LoggerFactory;
import registry.common.client.RegistryClient;
import registry.common.task.SleeplessClock;
import registry.common.task.VirtualClock;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.reconcile.Configurations;
import registry.haproxy.reconcile.ServiceListWatch;

/** Verifies the rate limit for publishing. The tests run in turn because they share a logger. */
@Tag("verify")
@Execution(ExecutionMode.SAME_THREAD)
class PublishLimitTest extends ControllerFixture {
    private static final String RULE = "publish: [{tag: public, frontend: entrance, host: '{name}.org'}]";

    private final Logger log = (Logger) LoggerFactory.getLogger(ServiceListWatch.class);
    private final List<String> loggedPauses = new CopyOnWriteArrayList<>();
    private final AppenderBase<ILoggingEvent> appender = new AppenderBase<>() {
        @Override
        protected void append(ILoggingEvent event) {
            if (event.getMessage().startsWith("publishing paused")) {
                loggedPauses.add(event.getFormattedMessage());
            }
        }
    };

    private final VirtualClock clock = new VirtualClock();
    private final List<List<ServiceConfig>> changes = new ArrayList<>();

    private Configurations configurations;

    /** The number of changes that preceded each pause. */
    private final List<Integer> pauses = new ArrayList<>();

    @BeforeEach
    void captureLog() {
        appender.start();
        log.addAppender(appender);
    }

    @AfterEach
    void releaseLog() {
        log.detachAppender(appender);
    }

    @Test
    void doesNotPauseWhenManyServicesShareFewReloads() throws IOException {
        publish(25, () -> changes.size() / 3, "s");

        assertThat(pauses).isEmpty();
        assertThat(changes.getLast()).hasSize(1 + 25);
    }

    @Test
    void limitsFloodToOneReloadPerMinute() throws IOException {
        publish(23, changes::size, "s");

        assertThat(pauses).containsExactly(21, 22, 23);
        assertThat(Duration.ofNanos(clock.nanos())).hasMinutes(3);
        assertThat(loggedPauses.getLast()).endsWith("delay=60s");
    }

    @Test
    void limitsValidationsOfRejectedServices() throws IOException {
        publish(21, () -> 0, "taken");

        assertThat(pauses).containsExactly(21);
    }

    @Test
    void limitsValidationsOfRejectedServicesThatArriveWithValidOnes() throws IOException {
        publish(21, () -> 0, "taken", "s");

        assertThat(pauses).containsExactly(21);
    }

    @Test
    @Tag("soak")
    void pausesAfterRealReloadsAndThenResumes() throws Exception {
        start(ConfigReader.parse(directory.resolve("input.yaml"), text(web("")) + RULE));
        int count = 0;
        while (loggedPauses.isEmpty() && count < 40) {
            publishAndAwait("s" + count++);
        }
        assertThat(count).isBetween(20, 39);
        publishAndAwait("late");
    }

    private void publishAndAwait(String name) {
        registry.put(name, name, "127.0.0.1", 80);
        registry.tag(name, "public");
        await().until(() -> serving("entrance:public:NAME.org:" + name).contains(80));
    }

    /**
     * Runs the watch in virtual time. Each of its queries finds a new service for each prefix. HAProxy rejects those
     * with the prefix {@code taken}.
     */
    private void publish(int count, LongSupplier reloadRequests, String... prefixes) throws IOException {
        var template = new StringBuilder("defaults\n@defaults\n");
        for (int number = 0; number < count; number++) {
            template.append("backend entrance:public:NAME.org:taken%d\n".formatted(number));
        }
        Files.writeString(directory.resolve("t"), template);
        String text = text(web("")).replace("  socket:", "  template: t\n  socket:") + RULE;
        ControllerConfig config = ConfigReader.parse(directory.resolve("input.yaml"), text);
        Runnable register = () -> List.of(prefixes).forEach(each -> registry.tag(each + changes.size(), "public"));
        SleeplessClock.Sleeper sleeper = delay -> {
            if (delay.toMillis() > 500) {
                pauses.add(changes.size());
            }
            clock.advance(delay);
            if (changes.size() == count) {
                throw new InterruptedException();
            }
            register.run();
        };
        configurations =
                new Configurations(config, null, DesiredState.of(config), () -> changes.add(configurations.services()));
        register.run();
        try (var agent = new RegistryClient(registry.uri(), null)) {
            new ServiceListWatch(
                            configurations, () -> List.of(agent), reloadRequests, new SleeplessClock(clock, sleeper))
                    .run();
        }
        assertThat(loggedPauses).hasSameSizeAs(pauses);
    }
}
