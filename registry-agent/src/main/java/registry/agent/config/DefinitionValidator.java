package registry.agent.config;

import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import registry.agent.check.CheckDefinition;
import registry.agent.check.CheckKind;
import registry.api.ServiceAddress;
import registry.api.Weights;
import registry.common.net.IpAddresses;
import registry.server.catalog.MetadataValidator;
import registry.server.rpc.FieldLimits;

/**
 * What makes a service or a check wrong by itself, in the order and with the texts of Consul's API.
 * The same rules hold for files, flags and requests. A fault is the text of the answer; none is
 * empty. The limits of length and number are our own.
 */
public final class DefinitionValidator {
    /** Of one service. */
    public static final int MAX_CHECKS = 128;

    public static final String TOO_MANY_CHECKS = "A service is limited to 128 checks";

    public static final int MAX_TAGS = FieldLimits.MAX_ELEMENTS;
    public static final String TOO_MANY_TAGS = "A service is limited to " + MAX_TAGS + " tags";

    private static final int MAX_NAME = 255;
    private static final Pattern DNS_LABEL = Pattern.compile("[a-zA-Z0-9-]{1,63}");
    private static final Set<String> STATUSES = Set.of("passing", "warning", "critical");
    private static final Set<String> ANY_ADDRESS = Set.of("0.0.0.0", "::", "[::]");

    private DefinitionValidator() {}

    record Rule(boolean isBroken, String text) {}

    static Rule rule(boolean isBroken, String text) {
        return new Rule(isBroken, text);
    }

    static Optional<String> firstBroken(Rule... rules) {
        return Stream.of(rules).filter(Rule::isBroken).map(Rule::text).findFirst();
    }

    /** All that an API registration of {@code service} is answered 400 for, its checks included. */
    public static Optional<String> serviceFault(ServiceDefinition service) {
        int longest = Math.max(service.name().length(), service.id().length());
        return firstBroken(
                        rule(service.name().isEmpty(), "Missing service name"),
                        rule(ANY_ADDRESS.contains(service.address()), "Invalid service address"),
                        rule(
                                longest > MAX_NAME,
                                "Service name and ID are limited to 255 characters"),
                        rule(service.tags().size() > MAX_TAGS, TOO_MANY_TAGS),
                        rule(service.checks().size() > MAX_CHECKS, TOO_MANY_CHECKS))
                .or(() -> weightsFault(service.weights()).map(text -> "Invalid Weights: " + text))
                .or(() ->
                        MetadataValidator.fault(service.meta())
                                .map(text -> "Invalid Service Meta: " + text))
                .or(() ->
                        service.checks().stream()
                                .flatMap(check -> listedCheckFault(check).stream())
                                .findFirst());
    }

    private static Optional<String> listedCheckFault(CheckDefinition check) {
        return checkFault(check)
                .or(() ->
                        firstBroken(
                                rule(
                                        !isInitialStatus(check.status()),
                                        "Status for checks must 'passing', 'warning', 'critical'")));
    }

    /** What a check registered by itself is answered 400 for. */
    public static Optional<String> registeredCheckFault(CheckDefinition check) {
        return firstBroken(
                        rule(check.name().isEmpty(), "Missing check name"),
                        rule(!isInitialStatus(check.status()), "Bad check status"))
                .or(() -> checkFault(check));
    }

    /** Whether kind and times of a check agree and its names are short enough. */
    private static Optional<String> checkFault(CheckDefinition check) {
        boolean probed =
                CheckKind.ALL.stream()
                        .anyMatch(kind -> kind.hasInterval() && kind.matches().test(check));
        boolean hasTtl = check.hasTtl();
        boolean isAlias = check.isAlias();
        return firstBroken(
                        rule(
                                Math.max(check.name().length(), check.id().length()) > MAX_NAME,
                                "Check name and ID are limited to 255 characters"),
                        rule(
                                check.hasInterval() && hasTtl,
                                "Interval and TTL cannot both be specified"),
                        rule(
                                probed && !check.hasInterval(),
                                "Interval must be > 0 for Script, HTTP, or TCP checks"),
                        rule(probed && isAlias, "Interval cannot be set for Alias checks"),
                        rule(isAlias && hasTtl, "TTL must be not be set for Alias checks"),
                        rule(!probed && !isAlias && !hasTtl, "TTL must be > 0 for TTL checks"),
                        rule(check.outputMaxSize() < 0, "MaxOutputMaxSize must be positive"),
                        rule(
                                check.failuresBeforeWarning() > check.failuresBeforeCritical(),
                                "FailuresBeforeWarning can't be higher than FailuresBeforeCritical"))
                .or(() -> CheckKind.validate(check))
                .map(text -> "Invalid check: " + text);
    }

    /** Weights of an instance; absent weights are 1 and 1, of given ones an absent member is 0. */
    public static Optional<String> weightsFault(Weights weights) {
        return firstBroken(
                rule(weights.passing() < 1, "Passing must be greater than 0"),
                rule(weights.warning() < 0, "Warning must be greater or equal than 0"),
                rule(
                        Math.max(weights.passing(), weights.warning()) > 65535,
                        "DNS Weight must be between 0 and 65535"));
    }

    /** The addresses whose names promise a family; Consul answers 500 for these, not 400. */
    public static Optional<String> taggedAddressFault(SortedMap<String, ServiceAddress> addresses) {
        return addresses.entrySet().stream()
                .filter(each ->
                        switch (each.getKey()) {
                            case "lan_ipv4", "wan_ipv4" ->
                                    !IpAddresses.isV4(each.getValue().address());
                            case "lan_ipv6", "wan_ipv6" ->
                                    !IpAddresses.isV6(each.getValue().address());
                            default -> false;
                        })
                .map(each ->
                        "Service tagged address \"%s\" must be a valid %s address"
                                .formatted(each.getKey(), each.getKey().substring(4)))
                .findFirst();
    }

    /** passing, warning, critical, or empty for the default. */
    public static boolean isInitialStatus(String status) {
        return status.isEmpty() || STATUSES.contains(status);
    }

    /** False for names that DNS can't ask for: they are accepted, with a warning in the log. */
    public static boolean isDnsName(String name) {
        return DNS_LABEL.matcher(name).matches();
    }
}
