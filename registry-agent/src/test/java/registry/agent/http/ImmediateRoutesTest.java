package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.locks.LockSupport;
import jdk.jfr.Recording;
import jdk.jfr.consumer.RecordedEvent;
import jdk.jfr.consumer.RecordingFile;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.agent.SingleServer;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.QueryString;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.Route;
import registry.api.ApiException;
import registry.rpc.RouteFlag;
import registry.server.config.AclConfig;

/** Tests that in-memory reads never block, because a server runs them on a Jetty selector thread. */
class ImmediateRoutesTest {
    private static final List<String> BLOCKING_EVENTS = List.of(
            "jdk.ThreadPark",
            "jdk.ThreadSleep",
            "jdk.JavaMonitorWait",
            "jdk.FileRead",
            "jdk.FileWrite",
            "jdk.FileForce",
            "jdk.SocketRead",
            "jdk.SocketWrite");

    private static final String NODE = "11111111-2222-3333-4444-555555555501";

    @TempDir
    Path dir;

    /** Uses Java Flight Recorder to detect any blocking on the calling thread. */
    @Test
    void inMemoryReadsNeverBlock() throws Exception {
        try (var single = new SingleServer(dir, NODE, AclConfig.OFF);
                var api = new TestApi(TestApi.config("{}"), single.server);
                var recording = new Recording()) {
            await().until(single.server.consensus()::isReadyLeader);
            Map<Route, ApiRequest> requests = new HashMap<>();
            for (Route route : api.http.routes().all()) {
                if (route.is(RouteFlag.READ)) {
                    // These routes must leave the ACL check to the servers. A check on the agent
                    // could block on an RPC to resolve the token.
                    assertThat(route.permission()).isSameAs(RequiredPermission.SERVERS);
                    ApiRequest request = requestFor(route);
                    if (isInMemory(route, request)) {
                        requests.put(route, request);
                    }
                }
            }
            assertThat(requests.keySet()).extracting(Route::path).contains("/v1/health/service/", "/v1/kv/");
            BLOCKING_EVENTS.forEach(event -> recording.enable(event).withThreshold(Duration.ZERO));
            recording.start();
            for (Route route : requests.keySet()) {
                assertThat(route.handler().tryHandle(requests.get(route))).isNotNull();
            }
            // Park once to prove that blocking is recorded.
            LockSupport.parkNanos(1);
            recording.stop();
            assertThat(waits(recording)).hasSize(1).first().asString().contains("ThreadPark");
        }
    }

    private static boolean isInMemory(Route route, ApiRequest request) throws Exception {
        try {
            // Call the blocking handler first to cache the response. Some routes are served
            // without blocking only if their last cached response was small.
            route.handler().handle(request);
            return route.handler().tryHandle(request) != null;
        } catch (ApiException e) {
            return false;
        }
    }

    /** Returns a request for a resource that does not exist. */
    private static ApiRequest requestFor(Route route) {
        return new ApiRequest(
                route.method(),
                route.path() + "x",
                "x",
                Objects.requireNonNull(QueryString.parse("")),
                name -> null,
                null,
                "",
                null,
                false,
                ApiRequest.NO_BODY,
                InputStream.nullInputStream());
    }

    private List<RecordedEvent> waits(Recording recording) throws IOException {
        Path file = dir.resolve("waits.jfr");
        recording.dump(file);
        var events = new ArrayList<RecordedEvent>();
        for (RecordedEvent event : RecordingFile.readAllEvents(file)) {
            if (event.getThread() != null
                    && event.getThread().getJavaThreadId()
                            == Thread.currentThread().threadId()) {
                events.add(event);
            }
        }
        return events;
    }
}
