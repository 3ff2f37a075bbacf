package registry.agent.check;

import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheckDefinition;
import registry.api.json.Json;

/**
 * A type of health check, such as HTTP or TTL.
 *
 * @param type the name that the API shows
 * @param hasInterval whether a definition of this type requires an interval
 * @param matches a test for whether a definition has the fields of this type
 * @param check the implementation, or null if {@link CheckScheduler} does not run this type
 */
public record CheckKind(
        String type,
        boolean hasInterval,
        Predicate<CheckDefinition> matches,
        @Nullable Class<? extends Check> check) {
    /**
     * All check types in order of precedence. The first type that matches a definition applies. The order of the probes
     * is that of Consul's {@code Agent.addCheck}.
     */
    public static final List<CheckKind> ALL = List.of(
            new CheckKind("http", HttpCheck.class),
            new CheckKind("ttl", false, CheckDefinition::hasTtl, null),
            new CheckKind("tcp", TcpCheck.class),
            new CheckKind("udp", UdpCheck.class),
            new CheckKind("grpc", GrpcCheck.class),
            new CheckKind("alias", false, CheckDefinition::isAlias, RemoteAliasCheck.class),
            new CheckKind("docker", true, CheckKind::isInContainer, DockerCheck.class),
            new CheckKind("script", true, CheckDefinition::isScript, ScriptCheck.class),
            new CheckKind("h2ping", H2PingCheck.class),
            new CheckKind("os_service", true, check -> check.has("OSService"), null));

    /**
     * Creates a periodic check type whose name is also the name of the definition's target field. For example, a
     * {@code tcp} check has its target in the {@code tcp} field.
     */
    CheckKind(String type, Class<? extends Check> check) {
        this(type, true, definition -> definition.has(type), check);
    }

    private static boolean isInContainer(CheckDefinition definition) {
        return definition.isScript() && definition.has("DockerContainerID");
    }

    /**
     * Returns the first check type in {@code kinds} that matches the definition, or null if none does. A periodic type,
     * such as HTTP, matches only if the definition has an interval.
     */
    static @Nullable CheckKind of(CheckDefinition definition, List<CheckKind> kinds) {
        return kinds.stream()
                .filter(kind -> !kind.hasInterval || definition.hasInterval())
                .filter(kind -> kind.matches.test(definition))
                .findFirst()
                .orElse(null);
    }

    /**
     * Returns the type of an external check, which is registered directly in the catalog and is not run by an agent.
     * Returns an empty string if the definition matches no type.
     */
    public static String typeOf(HealthCheckDefinition definition) {
        return definition.equals(HealthCheckDefinition.NONE)
                ? ""
                : Json.mapper().convertValue(definition, CheckDefinition.class).type();
    }

    /**
     * Validates the type-specific fields of a definition without contacting its target. Returns the error, or an empty
     * result if they are valid.
     */
    public static Optional<String> validate(CheckDefinition definition) {
        CheckKind kind = of(definition, ALL);
        return kind == null || kind.check == null
                ? Optional.empty()
                : kind.checkFor(definition).validate();
    }

    Check checkFor(CheckDefinition definition) {
        if (check == null) {
            throw new IllegalArgumentException("check \"%s\" has type \"%s\", which the check scheduler cannot run"
                    .formatted(definition.id(), type));
        }
        return Json.mapper().convertValue(definition.kindMembers(), check);
    }
}
