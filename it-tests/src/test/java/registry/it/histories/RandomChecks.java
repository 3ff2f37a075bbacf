package registry.it.histories;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.it.histories.Check.Probe;

/** A generator of checks for a {@link Site}. */
final class RandomChecks {
    /** A service with one instance on each host, which aliases and node checks have as their target. */
    static final String DEPENDENCY = "cache";

    /** Short enough to lapse during a restart of the agent. */
    private static final Duration SHORT_TTL = Duration.ofSeconds(3);

    private static final Duration LONG_TTL = Duration.ofMinutes(1);

    private enum Type {
        HTTP,
        SCRIPT,
        TTL,
        TCP,
        ALIAS
    }

    private final Site site;
    private final Choices choices;
    private int lastId;

    RandomChecks(Site site, Choices choices) {
        this.site = site;
        this.choices = choices;
    }

    String newId() {
        return "check-" + ++lastId;
    }

    /** Returns a check of an instance whose first result takes {@code delaySeconds}. */
    Check ofInstance(Instance instance, int delaySeconds) {
        return new Check(
                newId(), instance.host, instance, instance.usesApi, probe(instance.host, instance, delaySeconds));
    }

    /** Returns a node check whose first result takes {@code delaySeconds}. */
    Check ofNode(Member host, int delaySeconds) {
        return new Check(newId(), host, null, choices.chance(50), probe(host, null, delaySeconds));
    }

    /** Returns a probe for a check of an instance, or of the node if {@code instance} is null. */
    Probe probe(Member host, @Nullable Instance instance, int delaySeconds) {
        Type type;
        if (delaySeconds > 0) {
            type = choices.oneOf(Type.HTTP, Type.SCRIPT, Type.TTL);
        } else if (instance != null && instance.service.equals(DEPENDENCY)) {
            type = choices.oneOf(Type.HTTP, Type.SCRIPT, Type.TTL, Type.TCP);
        } else {
            type = choices.oneOf(Type.values());
        }
        Instance target = instance == null ? dependencies(host).getLast() : instance;
        int intervalSeconds = choices.oneOf(2, 5, 10);
        return switch (type) {
            case HTTP -> new Check.Http(target, intervalSeconds, delaySeconds);
            case SCRIPT -> new Check.Script(intervalSeconds, delaySeconds);
            case TCP -> new Check.Tcp(target, intervalSeconds);
            case TTL -> {
                // The earlier version takes an instance out of service when its TTL lapses during a restart.
                boolean isShort = delaySeconds == 0 && site.hostsToUpgrade().isEmpty() && choices.chance(50);
                yield new Check.Ttl(
                        isShort ? SHORT_TTL : LONG_TTL, Instant.now().plusSeconds(delaySeconds));
            }
            case ALIAS -> {
                Instance dependency = choices.pick(dependencies(host));
                yield new Check.Alias(dependency, dependency.host != host && choices.chance(50));
            }
        };
    }

    /** Returns the instances of {@link #DEPENDENCY} on the hosts up to this one, so that aliases form no cycle. */
    private List<Instance> dependencies(Member host) {
        return site.definitions
                .instancesOf(DEPENDENCY)
                .subList(0, site.cluster.members().indexOf(host) + 1);
    }
}
