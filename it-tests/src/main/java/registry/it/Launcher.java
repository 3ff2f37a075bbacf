package registry.it;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import registry.common.harness.CleanupReaper;
import registry.testsupport.Prerequisites;

/**
 * Utilities for running the commands of the unpacked distribution. The system property {@code registry.home} gives its
 * location, which defaults to the build's {@code target/registry}.
 */
public final class Launcher {
    private Launcher() {}

    /** The exit code, standard output and standard error of a command. */
    public record Result(int exit, String out, String err) {
        public String all() {
            return out + err;
        }
    }

    /**
     * Returns the absolute path of the directory that contains {@code bin} and {@code lib}.
     *
     * @throws IllegalStateException if the distribution has not been built
     */
    public static Path home() {
        Path home = Path.of(System.getProperty("registry.home", "../target/registry"))
                .toAbsolutePath()
                .normalize();
        if (!Files.isExecutable(home.resolve("bin/registry"))) {
            throw new IllegalStateException(
                    "no distribution in " + home + ": run `make build`, or set -Dregistry.home");
        }
        return home;
    }

    /** Returns whether the distribution runs on a JVM, as opposed to the native executable. */
    public static boolean isJvm() {
        return Files.exists(home().resolve("lib/registry-cli.jar"));
    }

    /** Returns the path of {@code bin/registry}. */
    public static Path registry() {
        return home().resolve("bin/registry");
    }

    /** Returns the path of {@code bin/registry-haproxy}. */
    public static Path registryHaproxy() {
        return home().resolve("bin/registry-haproxy");
    }

    /** Returns the path of the real Consul that {@code dev/install/consul.sh} provides, or skips the test. */
    public static Path consul() {
        Result found = run(List.of("sh", "../dev/install/consul.sh"), Map.of(), "");
        Prerequisites.require(found.exit() == 0, "Consul binary is not available: " + found.err());
        return Path.of(found.out().strip());
    }

    /**
     * Starts {@code registry-haproxy}, which starts HAProxy. The returned process is killed when this JVM exits.
     *
     * @param log the file that receives the output of both processes
     */
    public static Process startRegistryHaproxy(Path configFile, Path log) throws IOException {
        var builder = new ProcessBuilder(registryHaproxy().toString(), "run", "-exec", "-config", configFile.toString())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile());
        removeConsulVariables(builder);
        Process process = builder.start();
        CleanupReaper.killOnExit(process);
        return process;
    }

    /**
     * Runs {@code registry ARGS} against the agent at {@code http} ({@code host:port}) and waits for the command to
     * exit.
     *
     * @throws AssertionError if the command does not exit within three minutes
     */
    public static Result run(String http, String... args) {
        var command = new ArrayList<String>();
        command.add(registry().toString());
        command.addAll(List.of(args));
        return run(command, Map.of("CONSUL_HTTP_ADDR", http), "");
    }

    /**
     * Runs a command and waits for it to exit. {@code CONSUL_*} and {@code REGISTRY_*} variables are not inherited.
     *
     * @param environment variables to add to the inherited environment
     * @param stdin the text to write to standard input before closing it
     * @throws AssertionError if the command does not exit within three minutes
     */
    public static Result run(List<String> command, Map<String, String> environment, String stdin) {
        try {
            Path out = Files.createTempFile("registry-it", ".out");
            Path err = Files.createTempFile("registry-it", ".err");
            try {
                var builder =
                        new ProcessBuilder(command).redirectOutput(out.toFile()).redirectError(err.toFile());
                removeConsulVariables(builder);
                builder.environment().putAll(environment);
                Process process = builder.start();
                try (var in = process.getOutputStream()) {
                    in.write(stdin.getBytes(StandardCharsets.UTF_8));
                } catch (IOException ignored) {
                    // The write fails if the command has already exited without reading its input.
                    // That is not an error.
                }
                if (!process.waitFor(3, TimeUnit.MINUTES)) {
                    process.destroyForcibly();
                    throw new AssertionError(command + " did not exit within three minutes\n" + read(out) + read(err));
                }
                return new Result(process.exitValue(), read(out), read(err));
            } finally {
                Files.deleteIfExists(out);
                Files.deleteIfExists(err);
            }
        } catch (IOException e) {
            throw new IllegalStateException("failed to run " + command, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while waiting for " + command + " to exit", e);
        }
    }

    /**
     * Waits for a process to exit and returns its exit code.
     *
     * @throws AssertionError if the process is still running after {@code timeout}
     */
    static int awaitExit(Process process, Duration timeout) throws InterruptedException {
        if (!process.waitFor(timeout.toMillis(), TimeUnit.MILLISECONDS)) {
            throw new AssertionError(
                    "process " + process.pid() + " is still running after " + timeout.toMillis() + " ms");
        }
        return process.exitValue();
    }

    /**
     * Removes all {@code CONSUL_*} and {@code REGISTRY_*} variables, which could point the process or its children at a
     * different agent. Also removes {@code SHELL}, so that the commands of {@code lock} and {@code watch} do not depend
     * on the developer's shell.
     */
    public static void removeConsulVariables(ProcessBuilder builder) {
        builder.environment().keySet().removeIf(name -> name.matches("(CONSUL|REGISTRY)_.*|SHELL"));
    }

    /**
     * Passes the JVM options in the system property {@code registry.javaOptions} to the agents that the process starts.
     * Options that the test has already set take precedence.
     */
    public static void addJavaOptions(ProcessBuilder builder) {
        String options = System.getProperty("registry.javaOptions");
        if (options != null) {
            builder.environment().merge("REGISTRY_JAVA_OPTS", options, (own, shared) -> shared + " " + own);
        }
    }

    private static String read(Path file) throws IOException {
        return new String(Files.readAllBytes(file), StandardCharsets.UTF_8);
    }
}
