package registry.agent.check;

import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheckDefinition;
import registry.api.json.Json;

/**
 * A kind of check.
 *
 * @param type the word that the API shows
 * @param hasInterval whether its definition needs an interval
 * @param matches whether a definition asks for it
 * @param check what runs; null when nothing does, or not here
 */
public record CheckKind(
        String type,
        boolean hasInterval,
        Predicate<CheckDefinition> matches,
        @Nullable Class<? extends Check> check) {
    /** In the order of precedence: the first that a definition asks for counts. */
    public static final List<CheckKind> ALL =
            List.of(
                    new CheckKind("grpc", GrpcCheck.class),
                    new CheckKind("http", HttpCheck.class),
                    new CheckKind("ttl", false, CheckDefinition::hasTtl, null),
                    new CheckKind("tcp", TcpCheck.class),
                    new CheckKind("udp", UdpCheck.class),
                    new CheckKind("alias", false, CheckDefinition::isAlias, RemoteAliasCheck.class),
                    new CheckKind("docker", true, CheckKind::isInContainer, DockerCheck.class),
                    new CheckKind("script", true, CheckDefinition::isScript, ScriptCheck.class),
                    new CheckKind("h2ping", H2PingCheck.class),
                    new CheckKind("os_service", true, check -> check.has("OSService"), null));

    /** A kind whose definitions say under its own name what is looked at. */
    CheckKind(String type, Class<? extends Check> check) {
        this(type, true, definition -> definition.has(type), check);
    }

    private static boolean isInContainer(CheckDefinition definition) {
        return definition.isScript() && definition.has("DockerContainerID");
    }

    /** The kind that counts; null for a check that only keeps a state. */
    static @Nullable CheckKind of(CheckDefinition definition, List<CheckKind> kinds) {
        return kinds.stream()
                .filter(kind -> !kind.hasInterval || definition.hasInterval())
                .filter(kind -> kind.matches.test(definition))
                .findFirst()
                .orElse(null);
    }

    /** The type of a check of the catalogue, which other programs run; empty for none. */
    public static String typeOf(HealthCheckDefinition definition) {
        return definition.equals(HealthCheckDefinition.NONE)
                ? ""
                : Json.mapper().convertValue(definition, CheckDefinition.class).type();
    }

    /** What is wrong with a definition of this kind, whatever it looks at. */
    public static Optional<String> fault(CheckDefinition definition) {
        CheckKind kind = of(definition, ALL);
        return kind == null || kind.check == null
                ? Optional.empty()
                : kind.checkFor(definition).fault();
    }

    Check checkFor(CheckDefinition definition) {
        if (check == null) {
            throw new IllegalArgumentException(
                    "check \"%s\" of type \"%s\" has no interval".formatted(definition.id(), type));
        }
        return Json.mapper().convertValue(definition.kindMembers(), check);
    }
}
