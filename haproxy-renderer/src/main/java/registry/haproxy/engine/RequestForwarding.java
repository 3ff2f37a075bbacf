package registry.haproxy.engine;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import registry.haproxy.config.BackendSection;

/**
 * The directives with which an old worker forwards requests to the current worker.
 *
 * <p>After a reload, an idle client connection stays with the old worker for one more request. That
 * worker runs no checks and accepts no server changes, so the current worker must choose the
 * server. The request passes through its backend twice, and every effect must happen once:
 *
 * <ol>
 *   <li>The old worker applies the rules and writes the log line, because only it knows the
 *       client's connection. It ignores persistence, and sends the request to a UNIX socket.
 *   <li>An internal frontend of the current worker removes the internal headers and selects the
 *       backend, which skips its rules, applies persistence and chooses a server.
 * </ol>
 */
final class RequestForwarding {
    /** The internal frontend. No service key ends with a colon. */
    private static final String FRONTEND = "passed-on:";

    /** A second internal frontend, because {@code option forwardfor} excepts only one network. */
    private static final String IPV6_FRONTEND = "passed-on:6";

    private static final String IS_FORWARDED =
            "{ fe_name %s %s }".formatted(FRONTEND, IPV6_FRONTEND);
    private static final String MUST_FORWARD = "{ var(txn.registry_forward) -m found }";

    /** The options with which a backend adds a header to each request. */
    private static final List<String> HEADER_OPTIONS =
            List.of("option forwardfor", "option originalto");

    /** The options with which a frontend accepts requests that it would otherwise reject. */
    private static final List<String> LENIENT_OPTIONS =
            List.of(
                    "option accept-invalid-http-request",
                    "option accept-unsafe-violations-in-http-request");

    /** For each rule set, the action that skips its remaining rules. */
    private static final List<String> SKIP_ACTIONS =
            List.of(
                    "tcp-request content accept",
                    "http-request allow",
                    "http-response allow",
                    "http-after-response allow");

    private final List<String> headerOptions;
    private final List<String> lenientOptions;
    private final boolean isUsed;

    /**
     * @param sections the backends of all services
     * @param configText all text that HAProxy reads
     */
    RequestForwarding(Collection<BackendSection> sections, String configText) {
        List<BackendSection> forwarding =
                sections.stream().filter(RequestForwarding::appliesTo).toList();
        isUsed = !forwarding.isEmpty();
        headerOptions =
                HEADER_OPTIONS.stream()
                        .filter(option -> forwarding.stream().anyMatch(one -> one.has(option)))
                        .toList();
        BackendSection all = BackendSection.of(configText);
        lenientOptions = LENIENT_OPTIONS.stream().filter(all::has).toList();
    }

    /**
     * Unlike {@code http-request redirect}, {@code redirect} cannot be skipped in the second pass.
     */
    private static boolean appliesTo(BackendSection section) {
        return section.isHttp() && !section.has("redirect");
    }

    /** Returns the lines that make forwarded requests skip the given rules. */
    static List<String> skipRules(Collection<String> lines) {
        return SKIP_ACTIONS.stream()
                .filter(action -> {
                    String ruleSet = action.substring(0, action.lastIndexOf(' ') + 1);
                    return lines.stream().anyMatch(line -> line.startsWith(ruleSet));
                })
                .map(action -> action + " if " + IS_FORWARDED)
                .toList();
    }

    /** Returns the lines that must precede the rules of a backend. */
    static List<String> rules(String backend, BackendSection section) {
        if (!appliesTo(section)) {
            return List.of();
        }
        List<String> lines = new ArrayList<>(skipRules(section.own()));
        lines.add(
                "http-request set-var(txn.registry_forward) bool(1) if { stopping } !"
                        + IS_FORWARDED);
        String condition = " if " + MUST_FORWARD;
        lines.add("http-request set-header registry-backend " + backend + condition);
        if (section.has("stick on") || section.has("stick match")) {
            lines.add("http-request set-header registry-sticky 1" + condition);
        }
        section.last("cookie")
                .flatMap(RequestForwarding::preserveCookie)
                .ifPresent(rule -> lines.add(rule + condition));
        return lines;
    }

    /**
     * Returns a rule that compensates for what the old worker removes from a persistence cookie.
     */
    private static Optional<String> preserveCookie(String directive) {
        List<String> words = List.of(directive.replace("\"", "").split(" "));
        if (words.size() < 2) {
            return Optional.empty();
        }
        String name = words.get(1);
        if (words.contains("prefix")) {
            // Each pass removes one "SERVER~" prefix from the value.
            return Optional.of(
                    "http-request replace-header cookie '^(.*; *)?%s=([^~;]*~)(.*)' '\\1%s=\\2\\2\\3'"
                            .formatted(name, name));
        }
        return words.contains("insert") && words.contains("indirect")
                ? Optional.of(
                        "http-request set-header registry-cookie \"%s=%%[req.cook(%s)]\""
                                .formatted(name, name))
                : Optional.empty();
    }

    /**
     * Returns the lines that send the requests of a backend to the current worker.
     *
     * @param address returns the address of an internal frontend, with its server options
     */
    List<String> servers(BackendSection section, UnaryOperator<String> address) {
        if (!appliesTo(section)) {
            return List.of();
        }
        // Load balancing must not choose these servers. Maintenance also keeps them out of the
        // metrics, but it needs force-persist, under which the old worker would delete the
        // persistence cookie from the response.
        boolean hasCookie = section.has("cookie");
        String options =
                (hasCookie ? "weight 0" : "disabled")
                        + " no-check no-agent-check non-stick maxconn 0 id ";
        List<String> lines = new ArrayList<>();
        lines.add((hasCookie ? "ignore" : "force") + "-persist if { stopping } !" + IS_FORWARDED);
        if (!headerOptions.isEmpty()) {
            lines.add("use-server present-worker6 if " + MUST_FORWARD + " { src -m sub : }");
            lines.add(
                    "server present-worker6 "
                            + address.apply(IPV6_FRONTEND)
                            + options
                            + (SlotLayout.MOST + 3));
        }
        lines.add("use-server present-worker if " + MUST_FORWARD);
        lines.add(
                "server present-worker "
                        + address.apply(FRONTEND)
                        + options
                        + (SlotLayout.MOST + 2));
        return lines;
    }

    /** Returns the names of the internal frontends. */
    List<String> frontends() {
        if (!isUsed) {
            return List.of();
        }
        return headerOptions.isEmpty() ? List.of(FRONTEND) : List.of(FRONTEND, IPV6_FRONTEND);
    }

    /** Returns the directives of an internal frontend, other than its mode and address. */
    List<String> frontendLines(String name) {
        // The exception of a frontend also applies to the same option in the backend.
        String everyClient = name.equals(FRONTEND) ? "0.0.0.0/0" : "::/0";
        Stream<String> options =
                Stream.concat(
                        lenientOptions.stream(),
                        headerOptions.stream().map(option -> option + " except " + everyClient));
        // Requests that depend on a stick table wait until the old worker has handed it over.
        String rules =
                """
                no log
                tcp-request inspect-delay 1s
                tcp-request content accept unless { req.hdr(registry-sticky) -m found }
                tcp-request content accept if WAIT_END
                http-request disable-l7-retry unless { method GET HEAD }
                http-request set-var(txn.backend) req.hdr(registry-backend)
                http-request add-header cookie %[req.fhdr(registry-cookie)] if { req.fhdr(registry-cookie) -m reg =. }
                http-request del-header registry-backend
                http-request del-header registry-cookie
                http-request del-header registry-sticky
                use_backend %[var(txn.backend)]
                """;
        return Stream.concat(options, rules.lines()).toList();
    }
}
