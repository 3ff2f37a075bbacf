package registry.agent.watch;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.WatchDefinition;
import registry.agent.config.WatchType;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.common.os.ProcessTrees;
import registry.common.task.Clock;
import registry.common.tls.ClientTls;
import tools.jackson.databind.JsonNode;

/**
 * The runner for the watches in the agent configuration. Each watch runs on a virtual thread and queries the agent's
 * own HTTP API.
 *
 * <p>A watch calls its handler with the current result whenever it starts, as in Consul, because the handler's effect
 * may not have survived a reboot. A handler failure is logged, and the handler is called again on the next change.
 * {@linkplain WatchState.SeenEvents Event watches} and {@link HealthWatch} have their own rules.
 *
 * <p>A script may be in the middle of a deployment, or may itself reload the agent. It therefore outlives its watch,
 * and only {@link #close} terminates it. The handlers of health watches and HTTP handlers are canceled with their
 * watch. This class is thread-safe.
 */
public final class WatchRunner implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(WatchRunner.class);
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(2);

    private final URI agent;
    private final ClientTls tls;
    private final String datacenter;
    private final WatchStore store;
    private final Consumer<String> warning;

    /** The threads of the health watches whose last delivery failed. */
    @GuardedBy("itself")
    private final Set<Thread> failing = new HashSet<>();

    @GuardedBy("this")
    private List<RunningWatch> running = List.of();

    /** The starting and running scripts, including those of stopped watches. */
    private final Set<CompletableFuture<ProcessHandle>> scripts = ConcurrentHashMap.newKeySet();

    @GuardedBy("this")
    private boolean isClosed;

    @GuardedBy("this")
    private final EnvironmentToken environmentToken = new EnvironmentToken(System.getenv());

    private record RunningWatch(WatchDefinition definition, String token, Thread thread) {}

    /**
     * Creates a runner without watches.
     *
     * @param warning receives a message while the last call of a health watch's handler has failed, and otherwise an
     *     empty string. The message contains nothing from the handler's configuration or output.
     */
    public WatchRunner(URI agent, ClientTls tls, String datacenter, WatchStore store, Consumer<String> warning) {
        this.warning = warning;
        this.agent = agent;
        this.tls = tls;
        this.datacenter = datacenter;
        this.store = store;
    }

    /**
     * Stops the watches that were removed or changed and starts the new ones. A watch whose definition and token are
     * unchanged keeps running. Does nothing after {@link #close}.
     */
    public synchronized void reload(List<WatchDefinition> definitions) {
        if (isClosed) {
            return;
        }
        boolean needsToken =
                definitions.stream().anyMatch(each -> ownToken(each).isEmpty());
        String fallbackToken = needsToken ? environmentToken.load() : "";
        var old = new ArrayList<>(running);
        var next = new ArrayList<RunningWatch>();
        for (WatchDefinition definition : definitions) {
            String token = ownToken(definition);
            next.add(reuseOrStart(old, definition, token.isEmpty() ? fallbackToken : token));
        }
        old.forEach(watch -> watch.thread().interrupt());
        running = List.copyOf(next);
        store.keepWatches(definitions.stream().map(WatchRunner::key).collect(Collectors.toUnmodifiableSet()));
    }

    /**
     * Returns the key of a watch in the {@link WatchStore}. The key is a hash of the definition, so it does not reveal
     * the watch's ACL token.
     */
    private static String key(WatchDefinition definition) {
        return UUID.nameUUIDFromBytes(Json.write(definition)).toString();
    }

    private static String ownToken(WatchDefinition definition) {
        return definition.parameters().path("token").asString("");
    }

    private RunningWatch reuseOrStart(List<RunningWatch> old, WatchDefinition definition, String token) {
        for (RunningWatch watch : old) {
            if (watch.definition().equals(definition) && watch.token().equals(token)) {
                old.remove(watch);
                return watch;
            }
        }
        String key = key(definition);
        String saved = store.seen(key);
        Thread thread = Thread.ofVirtual()
                .name("watch-" + definition.type())
                .start(() -> run(definition, token, saved, state -> store.saveSeen(key, state)));
        return new RunningWatch(definition, token, thread);
    }

    private void run(WatchDefinition definition, String token, @Nullable String saved, Consumer<String> save) {
        Map<String, String> headers = token.isEmpty() ? Map.of() : Map.of("X-Consul-Token", token);
        BiConsumer<IOException, Duration> errorListener = (e, retry) -> {
            if (e instanceof HealthWatch.UnexpectedException) {
                setFailing(true);
            }
            log.error(
                    "Watch errored: type={} error=\"{}\" retry={}s",
                    definition.type(),
                    e.getMessage(),
                    retry.toSeconds());
        };
        try (var client = RegistryClient.shortLived(agent, headers, tls)) {
            WatchHandler handler = handler(definition);
            if (definition.hasType(WatchType.HEALTH)) {
                new HealthWatch(definition, client, datacenter, reportingFailures(handler), errorListener)
                        .run(saved, save);
                return;
            }
            new WatchLoop(
                            definition,
                            client,
                            (index, result) -> handle(definition, handler, index, result),
                            WatchState.of(definition.supportedType(), saved, save),
                            errorListener,
                            Clock.SYSTEM)
                    .run();
        } catch (IOException e) {
            log.error("watch terminated with an error: type={} error=\"{}\"", definition.type(), e.getMessage());
        } catch (InterruptedException e) {
            log.debug("watch stopped: type={}", definition.type());
            setFailing(false);
        }
    }

    private WatchHandler reportingFailures(WatchHandler handler) {
        return (index, result) -> {
            try {
                boolean continues = handler.handle(index, result);
                setFailing(false);
                return continues;
            } catch (IOException | RuntimeException e) {
                setFailing(true);
                throw new IOException(e.getMessage(), e);
            }
        };
    }

    private void setFailing(boolean isFailing) {
        Thread watch = Thread.currentThread();
        synchronized (failing) {
            if (isFailing) {
                failing.add(watch);
            } else {
                failing.remove(watch);
            }
            warning.accept(
                    failing.isEmpty()
                            ? ""
                            : "notifications are not delivered, because the handler of a health watch is failing; see the agent's log");
        }
    }

    private static boolean handle(WatchDefinition definition, WatchHandler handler, long index, JsonNode result)
            throws InterruptedException {
        try {
            handler.handle(index, result);
        } catch (IOException e) {
            if (Thread.interrupted()) {
                // Stopping the watch closed the handler's connection.
                throw new InterruptedException();
            }
            log.error("Failed to run watch handler: type={} error=\"{}\"", definition.type(), e.getMessage());
        }
        return true;
    }

    private WatchHandler handler(WatchDefinition definition) throws IOException {
        JsonNode parameters = definition.parameters();
        if (definition.hasHttpHandler()) {
            return new HttpWatchHandler(parameters.path("http_handler_config"));
        }
        List<String> command = parameters.has("handler")
                ? ScriptWatchHandler.inShell(parameters.path("handler").asString(""))
                : parameters.path("args").valueStream().map(JsonNode::asString).toList();
        Consumer<String> logOutput =
                output -> log.debug("watch handler output: type={} output=\"{}\"", definition.type(), output.strip());
        if (definition.hasType(WatchType.HEALTH)) {
            return new ScriptWatchHandler(command, logOutput, HealthWatch.SCRIPT_TIMEOUT, _ -> {});
        }
        return (index, result) -> {
            CompletableFuture<ProcessHandle> process = registerScript();
            var script = new ScriptWatchHandler(command, logOutput, /* timeout= */ null, process::complete);
            // An interrupt would kill the script, so the call gets its own thread.
            var call = new FutureTask<>(() -> handle(definition, script, index, result));
            Thread.ofVirtual().name("watch-handler").start(() -> {
                call.run();
                process.cancel(false);
                scripts.remove(process);
            });
            try {
                return call.get();
            } catch (ExecutionException e) {
                throw new IOException(e.getCause());
            }
        };
    }

    /** Registers a script before it starts, so that {@link #close} cannot miss it. */
    private synchronized CompletableFuture<ProcessHandle> registerScript() throws InterruptedException {
        if (isClosed) {
            throw new InterruptedException();
        }
        var process = new CompletableFuture<ProcessHandle>();
        scripts.add(process);
        return process;
    }

    private void terminateScripts() {
        var alive = new ArrayList<ProcessHandle>();
        for (CompletableFuture<ProcessHandle> script : scripts) {
            try {
                alive.add(script.orTimeout(STOP_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                        .join());
            } catch (CancellationException | CompletionException e) {
                // The script failed to start, or its disk hangs.
            }
        }
        alive.removeIf(script -> !script.isAlive());
        for (ProcessHandle script : alive) {
            log.warn("terminating watch handler because the agent is stopping: pid={}", script.pid());
        }
        if (!ProcessTrees.terminate(alive, STOP_TIMEOUT)) {
            log.warn("killed watch handlers that did not exit after SIGTERM: timeout={}s", STOP_TIMEOUT.toSeconds());
        }
    }

    /**
     * Stops all watches, and {@linkplain ProcessTrees#terminate terminates} the running scripts with a grace period of
     * two seconds. Then waits up to two seconds for each watch to exit.
     */
    @Override
    public void close() {
        List<RunningWatch> stopping;
        synchronized (this) {
            isClosed = true;
            stopping = running;
            running = List.of();
        }
        stopping.forEach(watch -> watch.thread().interrupt());
        terminateScripts();
        try {
            for (RunningWatch watch : stopping) {
                watch.thread().join(STOP_TIMEOUT);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
