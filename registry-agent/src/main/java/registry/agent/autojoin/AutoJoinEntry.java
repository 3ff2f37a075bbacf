package registry.agent.autojoin;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeoutException;
import registry.api.duration.GoDuration;
import registry.common.net.IpAddresses;

/**
 * A join entry that obtains its addresses from a cloud provider or a command. The syntax is that of HashiCorp's
 * go-discover and go-netaddrs. This class is immutable.
 */
public final class AutoJoinEntry {
    private static final String EXEC = "exec=";
    private static final Duration LOOKUP_TIMEOUT = Duration.ofSeconds(20);

    /** The time that a canceled lookup has to kill its command before the agent may exit. */
    private static final Duration CANCEL_TIMEOUT = Duration.ofMillis(500);

    private final String name;
    private final AddressSource source;

    AutoJoinEntry(String name, AddressSource source) {
        this.name = name;
        this.source = source;
    }

    /**
     * Parses an entry without looking it up.
     *
     * @throws IllegalArgumentException if the entry is malformed or unsupported. The message contains no secret.
     */
    public static AutoJoinEntry parse(String text) {
        if (text.startsWith(EXEC)) {
            var command = new CommandSource(text.substring(EXEC.length()));
            return new AutoJoinEntry(EXEC + command.executable(), command);
        }
        var keys = new ProviderKeys(text);
        String provider = keys.take("provider").orElse("");
        AddressSource source = switch (provider) {
            case "aws" -> new AwsSource(keys);
            case "gce" -> new GceSource(keys);
            default ->
                throw new IllegalArgumentException(
                        "found provider %s, expected aws or gce".formatted(ProviderKeys.quote(provider)));
        };
        keys.rejectRemaining();
        return new AutoJoinEntry(keys.name(), source);
    }

    /**
     * Returns the entry without its credentials, endpoint and command arguments. The name represents the entry in
     * messages and in the data directory, so changing its format changes the join addresses of existing agents.
     */
    public String name() {
        return name;
    }

    public boolean runsCommand() {
        return source instanceof CommandSource;
    }

    /**
     * Returns at least one IP address, each with an optional port. Blocks for up to 20 seconds.
     *
     * @param environment the variables that give the providers their credentials and endpoints
     * @throws NoAddressesException if the lookup finds nothing
     * @throws IOException if the lookup fails. The message contains no secret.
     */
    public List<String> lookUp(Map<String, String> environment) throws IOException, InterruptedException {
        return lookUp(environment, LOOKUP_TIMEOUT);
    }

    List<String> lookUp(Map<String, String> environment, Duration timeout) throws IOException, InterruptedException {
        var lookup = new FutureTask<>(() -> source.find(environment));
        Thread thread = Thread.ofPlatform().daemon().name("auto-join-lookup").start(lookup);
        try {
            return validate(lookup.get(timeout.toNanos(), NANOSECONDS));
        } catch (TimeoutException e) {
            throw new IOException("timed out after " + GoDuration.format(timeout), e);
        } catch (ExecutionException e) {
            throw LookupErrors.unwrap(e);
        } finally {
            lookup.cancel(true);
            thread.join(CANCEL_TIMEOUT);
        }
    }

    private static List<String> validate(List<String> found) throws IOException {
        if (found.isEmpty()) {
            throw new NoAddressesException();
        }
        for (int i = 0; i < found.size(); i++) {
            if (!IpAddresses.isIp(found.get(i)) && !IpAddresses.isIpWithPort(found.get(i))) {
                // A command can print anything, including its secrets.
                throw new IOException("result %d of %d is not an IP address".formatted(i + 1, found.size()));
            }
        }
        return found.stream().distinct().sorted().toList();
    }

    @Override
    public String toString() {
        return name;
    }
}
