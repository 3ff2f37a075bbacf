package registry.agent.outbound;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class HostLookupsTest {
    private static final List<InetAddress> FOUND = List.of(InetAddress.getLoopbackAddress());

    private final CompletableFuture<List<InetAddress>> answer = new CompletableFuture<>();
    private final AtomicInteger queries = new AtomicInteger();
    private final HostLookups lookups = new HostLookups(host -> {
        queries.incrementAndGet();
        if (host.equals("missing")) {
            throw new UnknownHostException(host);
        }
        return answer.join();
    });

    private final List<FutureTask<List<InetAddress>>> results = new ArrayList<>();
    private final List<Thread> callers = new ArrayList<>();

    @AfterEach
    void releaseThreads() {
        answer.complete(FOUND);
    }

    @Test
    void lookupsBeyondTheLimitWaitUntilTheirTimeout() throws Exception {
        for (int n = 0; n < HostLookups.MAX_PENDING + 10; n++) {
            start("host" + n);
        }
        awaitBlocked(HostLookups.MAX_PENDING);
        assertThatThrownBy(() -> lookups.lookUp("impatient", Duration.ofMillis(1)))
                .isInstanceOf(TimeoutException.class);

        assertAllSucceed();
        assertThat(queries).hasValue(HostLookups.MAX_PENDING + 10);
    }

    @Test
    void callersShareALookupThatOutlivesATimeout() throws Exception {
        assertThatThrownBy(() -> lookups.lookUp("db", Duration.ZERO)).isInstanceOf(TimeoutException.class);
        for (int n = 0; n < 10; n++) {
            start("db");
        }
        awaitBlocked(1);

        assertAllSucceed();
        assertThat(queries).hasValue(1);
    }

    @Test
    void cachesNeitherAddressesNorFailures() throws Exception {
        answer.complete(FOUND);
        for (int n = 0; n < 2; n++) {
            assertThat(lookups.lookUp("db", WAIT_TIMEOUT)).isEqualTo(FOUND);
            assertThatThrownBy(() -> lookups.lookUp("missing", WAIT_TIMEOUT))
                    .hasCauseInstanceOf(UnknownHostException.class);
        }

        assertThat(queries).hasValue(4);
    }

    private void start(String host) {
        var result = new FutureTask<>(() -> lookups.lookUp(host, WAIT_TIMEOUT));
        results.add(result);
        callers.add(Thread.startVirtualThread(result));
    }

    private void awaitBlocked(int expectedQueries) {
        await().until(() -> queries.get() == expectedQueries
                && callers.stream().allMatch(caller -> caller.getState() == Thread.State.TIMED_WAITING));
    }

    private void assertAllSucceed() throws Exception {
        answer.complete(FOUND);
        for (var result : results) {
            assertThat(result.get()).isEqualTo(FOUND);
        }
    }
}
