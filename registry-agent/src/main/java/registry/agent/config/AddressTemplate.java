package registry.agent.config;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.regex.PatternSyntaxException;
import java.util.stream.Stream;
import registry.agent.config.HostDefaults.HostAddress;
import registry.common.net.IpAddresses;
import registry.common.net.IpNetwork;

/**
 * Evaluates go-sockaddr templates such as <code>{{ GetPrivateIP }}</code>. Each action in braces is a pipeline that
 * starts with the host's addresses and produces a string. See pkg.go.dev/github.com/hashicorp/go-sockaddr/template.
 */
record AddressTemplate(String key, HostDefaults host) {
    private static final Pattern ACTION = Pattern.compile("\\{\\{-?(.*?)-?}}", Pattern.DOTALL);
    private static final Pattern WORD = Pattern.compile(
            "\\s*(?:\"(?<quoted>(?:[^\"\\\\]|\\\\.)*)\"|`(?<raw>[^`]*)`|(?<pipe>\\|)|(?<bare>[^\\s|\"`]+))");

    /** The special-purpose networks of RFC 6890. Templates treat addresses in these networks as private. */
    private static final List<IpNetwork> RFC_6890 =
            networks("0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.0.0.0/24"
                    + " 192.0.2.0/24 192.88.99.0/24 192.168.0.0/16 198.18.0.0/15 198.51.100.0/24"
                    + " 203.0.113.0/24 240.0.0.0/4 ::1/128 ::/128 64:ff9b::/96 100::/64 2001::/23"
                    + " 2001:db8::/32 2002::/16 fc00::/7 fe80::/10");

    /** The reserved networks, keyed by the number of the RFC that defines them. */
    private static final Map<String, List<IpNetwork>> RFCS = Map.of(
            "1918", networks("10.0.0.0/8 172.16.0.0/12 192.168.0.0/16"),
            "4193", networks("fc00::/7"),
            "6598", networks("100.64.0.0/10"),
            "6890", RFC_6890);

    /**
     * Replaces each template action (an expression in double braces) in {@code text} with its result. {@code key} names
     * the setting in error messages.
     *
     * @throws ConfigException if the template is invalid or matches no address
     */
    static String expand(String key, String text, HostDefaults host) {
        return tryExpand(key, text, host).orElseThrow(() -> new ConfigException(noMatch(key, text)));
    }

    /**
     * Expands an optional address or a list entry. Returns empty if {@code text} is empty, and with a warning if the
     * template matches no address.
     */
    static Optional<String> expandOptional(String key, String text, HostDefaults host, Consumer<String> warnings) {
        Optional<String> expanded = tryExpand(key, text, host);
        if (expanded.isEmpty()) {
            warnings.accept(noMatch(key, text) + ", so it has no effect");
        }
        return expanded.filter(address -> !address.isEmpty());
    }

    private static String noMatch(String key, String text) {
        return "%s: %s: no address of this host matches the template".formatted(key, text);
    }

    private static Optional<String> tryExpand(String key, String text, HostDefaults host) {
        Matcher action = ACTION.matcher(text);
        var expanded = new StringBuilder();
        boolean any = false;
        while (action.find()) {
            any = true;
            String value = new AddressTemplate(key, host).evaluate(action.group(1));
            action.appendReplacement(expanded, Matcher.quoteReplacement(value));
        }
        String result = action.appendTail(expanded).toString().strip();
        return any ? Optional.of(result).filter(value -> !value.isEmpty()) : Optional.of(text);
    }

    /**
     * Returns the host's addresses that can be advertised. These are its public IPv6 addresses if {@code v6} is true,
     * and its private IPv4 addresses otherwise. An address of the loopback interface is the last resort, because it is
     * often a virtual IP address that several hosts share.
     */
    static List<String> reachable(boolean v6, HostDefaults host) {
        List<HostAddress> all = new AddressTemplate("", host)
                .forwardable(!v6).stream()
                        .filter(candidate -> candidate.hasCarrier() && IpAddresses.isV6(text(candidate)) == v6)
                        .toList();
        List<HostAddress> preferred =
                all.stream().filter(candidate -> !isOnLoopback(candidate)).toList();
        return (preferred.isEmpty() ? all : preferred)
                .stream().map(AddressTemplate::text).toList();
    }

    private String evaluate(String pipeline) {
        List<HostAddress> addresses = null;
        String text = null;
        for (List<String> step : steps(pipeline)) {
            if (text != null) {
                throw templateError(
                        String.join(" ", step),
                        "the previous function returns a string, so it must be the last function in the pipeline");
            }
            if (addresses == null) {
                addresses = source(step);
                if (step.getFirst().endsWith("IP")) {
                    text = addresses.stream()
                            .findFirst()
                            .map(AddressTemplate::text)
                            .orElse("");
                } else if (step.getFirst().endsWith("IPs")) {
                    text = String.join(" ", attributes("address", addresses));
                }
            } else if (step.getFirst().equals("attr")) {
                text = attributes(argument(step, 1), addresses).stream()
                        .findFirst()
                        .orElse("");
            } else if (step.getFirst().equals("join")) {
                text = String.join(argument(step, 2), attributes(argument(step, 1), addresses));
            } else {
                addresses = filter(step, addresses);
            }
        }
        if (text == null) {
            throw templateError(
                    pipeline.strip(), "the pipeline must end with attr or join, for example | attr \"address\"");
        }
        return text;
    }

    private List<List<String>> steps(String pipeline) {
        var steps = new ArrayList<List<String>>();
        steps.add(new ArrayList<>());
        Matcher word = WORD.matcher(pipeline);
        int position = 0;
        while (position < pipeline.length() && word.find(position) && word.start() == position) {
            if (word.group("pipe") != null) {
                steps.add(new ArrayList<>());
            } else {
                String quoted = word.group("quoted");
                String raw = word.group("raw");
                steps.getLast()
                        .add(
                                quoted != null
                                        ? quoted.replaceAll("\\\\(.)", "$1")
                                        : raw != null ? raw : word.group("bare"));
            }
            position = word.end();
        }
        if (!pipeline.substring(position).isBlank() || steps.stream().anyMatch(List::isEmpty)) {
            throw templateError(pipeline.strip(), "expected functions separated by |");
        }
        return steps;
    }

    /** Evaluates the first function of a pipeline, which selects the initial addresses. */
    private List<HostAddress> source(List<String> step) {
        return switch (step.getFirst()) {
            case "GetAllInterfaces" -> host.addresses();
            case "GetDefaultInterfaces" ->
                host.addresses().stream().filter(HostAddress::hasDefaultRoute).toList();
            case "GetPrivateInterfaces", "GetPrivateIP", "GetPrivateIPs" -> forwardable(true);
            case "GetPublicInterfaces", "GetPublicIP", "GetPublicIPs" -> forwardable(false);
            case "GetInterfaceIP", "GetInterfaceIPs" -> ofInterface(argument(step, 1));
            case "range", "with" ->
                throw templateError(
                        step.getFirst(),
                        "not supported; to list several addresses, end the pipeline with join \"address\" \" \"");
            default -> throw unknown(step.getFirst());
        };
    }

    /**
     * Returns the host's routable addresses: the private ones if {@code isPrivate} is true, and otherwise the public
     * ones. The addresses of the default route's interface come first. Ties are broken in favor of IPv4, and then of
     * larger networks.
     */
    private List<HostAddress> forwardable(boolean isPrivate) {
        return host.addresses().stream()
                .filter(candidate -> candidate.isUp() && isForwardable(candidate))
                .filter(candidate -> isIn(RFC_6890, candidate) == isPrivate)
                .sorted(order("default,type,size"))
                .toList();
    }

    private List<HostAddress> ofInterface(String namePattern) {
        return host.addresses().stream()
                .filter(matching(namePattern, HostAddress::interfaceName))
                .filter(AddressTemplate::isForwardable)
                .sorted(order("type,size"))
                .toList();
    }

    private List<HostAddress> filter(List<String> step, List<HostAddress> addresses) {
        String argument = argument(step, 1);
        Stream<HostAddress> all = addresses.stream();
        return switch (step.getFirst()) {
            case "include" -> include(argument, argument(step, 2), addresses);
            case "exclude" ->
                all.filter(selector(argument, argument(step, 2)).negate()).toList();
            case "sort" -> all.sorted(order(argument)).toList();
            case "unique" -> {
                var seen = new HashSet<String>();
                boolean byName = argument.equals("name");
                yield all.filter(candidate -> seen.add(byName ? candidate.interfaceName() : text(candidate)))
                        .toList();
            }
            case "limit" -> all.limit(Math.max(0, number(argument))).toList();
            case "offset" -> {
                int offset = number(argument);
                yield all.skip(Math.max(0, offset < 0 ? addresses.size() + offset : offset))
                        .toList();
            }
            default -> throw unknown(step.getFirst());
        };
    }

    /** Returns the matching addresses. As in go-sockaddr, a list of networks or RFCs is in order of preference. */
    private List<HostAddress> include(String name, String argument, List<HostAddress> addresses) {
        boolean isOrdered = name.matches("(?i)network|rfcs?");
        return (isOrdered ? Stream.of(argument.split("\\|", -1)) : Stream.of(argument))
                .flatMap(value -> addresses.stream().filter(selector(name, value)))
                .distinct()
                .toList();
    }

    private Predicate<HostAddress> selector(String name, String argument) {
        List<String> values = List.of(argument.toLowerCase(Locale.ROOT).split("\\|", -1));
        return switch (name.toLowerCase(Locale.ROOT)) {
            case "address" -> matching(argument, AddressTemplate::text);
            case "name" -> matching(argument, HostAddress::interfaceName);
            case "network" -> {
                List<IpNetwork> networks = parseNetworks(values);
                yield candidate -> isIn(networks, candidate);
            }
            case "rfc", "rfcs" -> {
                var networks = new ArrayList<IpNetwork>();
                for (String value : values) {
                    if (!RFCS.containsKey(value)) {
                        throw templateError(argument, "expected 1918, 4193, 6598 or 6890");
                    }
                    networks.addAll(RFCS.get(value));
                }
                yield candidate -> isIn(networks, candidate);
            }
            case "size" -> candidate -> values.contains(String.valueOf(candidate.bits()));
            case "type" ->
                candidate ->
                        values.contains("ip") || values.contains(IpAddresses.isV4(text(candidate)) ? "ipv4" : "ipv6");
            case "flag", "flags" -> flags(values);
            default -> throw unknown(name);
        };
    }

    /** Matches an address with any of the flags. As in go-sockaddr, {@code up} adds nothing to {@code loopback}. */
    private Predicate<HostAddress> flags(List<String> names) {
        return names.stream()
                .filter(name -> !name.equals("up") || !names.contains("loopback"))
                .map(this::flag)
                .reduce(_ -> false, Predicate::or);
    }

    private Predicate<HostAddress> flag(String name) {
        return switch (name) {
            case "up" -> HostAddress::isUp;
            case "down" -> candidate -> !candidate.isUp();
            case "forwardable", "global unicast" -> AddressTemplate::isForwardable;
            case "loopback" -> AddressTemplate::isOnLoopback;
            case "link-local unicast" -> candidate -> candidate.address().isLinkLocalAddress();
            default -> throw unknown(name);
        };
    }

    private Predicate<HostAddress> matching(String expression, Function<HostAddress, String> attribute) {
        try {
            Predicate<String> found = Pattern.compile(expression).asPredicate();
            return candidate -> found.test(attribute.apply(candidate));
        } catch (PatternSyntaxException e) {
            throw templateError(expression, "invalid regular expression");
        }
    }

    private List<IpNetwork> parseNetworks(List<String> texts) {
        try {
            return texts.stream().map(IpNetwork::parse).toList();
        } catch (IllegalArgumentException e) {
            throw templateError(String.join("|", texts), "expected a network such as 10.0.0.0/8");
        }
    }

    /**
     * Returns the comparator for a comma-separated list of sort keys. The {@code size} key puts larger networks first,
     * and the {@code type} key puts IPv4 first. A leading {@code -} reverses a key.
     */
    private Comparator<HostAddress> order(String keys) {
        Comparator<HostAddress> order = (_, _) -> 0;
        for (String key : keys.split(",", -1)) {
            boolean descending = key.startsWith("-");
            Comparator<HostAddress> next = switch (key.replaceFirst("^[-+]", "").strip()) {
                case "address" ->
                    (a, b) -> Arrays.compareUnsigned(
                            a.address().getAddress(), b.address().getAddress());
                case "default" -> Comparator.comparing(candidate -> !candidate.hasDefaultRoute());
                case "name" -> Comparator.comparing(HostAddress::interfaceName);
                case "private" -> Comparator.comparing(candidate -> !isIn(RFC_6890, candidate));
                case "size" ->
                    Comparator.comparingInt(
                            candidate -> candidate.bits() - candidate.address().getAddress().length * 8);
                case "type" ->
                    Comparator.comparingInt(candidate -> candidate.address().getAddress().length);
                default -> throw unknown(key);
            };
            order = order.thenComparing(descending ? Collections.reverseOrder(next) : next);
        }
        return order;
    }

    private List<String> attributes(String name, List<HostAddress> addresses) {
        return switch (name) {
            case "address", "host" ->
                addresses.stream().map(AddressTemplate::text).toList();
            case "name" -> addresses.stream().map(HostAddress::interfaceName).toList();
            default -> throw unknown(name);
        };
    }

    private String argument(List<String> step, int index) {
        if (step.size() <= index) {
            throw templateError(String.join(" ", step), "missing argument");
        }
        return step.get(index);
    }

    private int number(String text) {
        try {
            return Integer.parseInt(text);
        } catch (NumberFormatException e) {
            throw templateError(text, "expected a number");
        }
    }

    private static String text(HostAddress candidate) {
        return IpAddresses.shortest(candidate.address()).replaceFirst("%.*", "");
    }

    private static boolean isOnLoopback(HostAddress candidate) {
        return candidate.interfaceName().equals("lo") || candidate.address().isLoopbackAddress();
    }

    private static boolean isForwardable(HostAddress candidate) {
        return !candidate.address().isLoopbackAddress()
                && !candidate.address().isLinkLocalAddress()
                && !candidate.address().isAnyLocalAddress()
                && !candidate.address().isMulticastAddress();
    }

    private static boolean isIn(List<IpNetwork> networks, HostAddress candidate) {
        return networks.stream().anyMatch(network -> network.contains(candidate.address()));
    }

    private static List<IpNetwork> networks(String texts) {
        return Arrays.stream(texts.split(" ", -1)).map(IpNetwork::parse).toList();
    }

    private ConfigException unknown(String name) {
        return templateError(name, "not supported in address templates");
    }

    private ConfigException templateError(String part, String message) {
        return new ConfigException("%s: {{ %s }}: %s".formatted(key, part, message));
    }
}
