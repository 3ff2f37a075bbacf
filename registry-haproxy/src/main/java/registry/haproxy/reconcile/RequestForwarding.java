package registry.haproxy.reconcile;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import registry.haproxy.config.BackendSection;
import registry.haproxy.config.ControllerConfig.Mode;

/**
 * The directives with which an old worker forwards requests to the current worker.
 *
 * <p>After a reload, an idle client connection stays with the old worker for one more request. The
 * old worker runs no checks and accepts no server changes, so the current worker must choose the
 * server. The request therefore passes through its backend twice, once in each worker. The work is
 * divided so that nothing is done twice:
 *
 * <ol>
 *   <li>The old worker applies the rules and writes the log line, because only it has the client's
 *       connection. It ignores session persistence and sends the request to a UNIX socket.
 *   <li>An internal frontend of the current worker removes the internal headers and selects the
 *       backend. The backend skips its rules, applies session persistence and chooses a server.
 * </ol>
 */
final class RequestForwarding {
    /**
     * The name prefix of the internal frontends. These names cannot collide with names that are
     * derived from services, because derived names never contain two consecutive colons.
     */
    private static final String PREFIX = "forwarded::";

    private static final String IS_FORWARDED = "{ fe_name -m beg " + PREFIX + " }";
    private static final String MUST_FORWARD = "{ var(txn.registry_forward) -m found }";

    /** The HAProxy options that make a backend add a header to each request. */
    private static final List<String> HEADER_OPTIONS =
            List.of("option forwardfor", "option originalto");

    /** The HAProxy options that make a frontend accept malformed HTTP requests. */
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

    /**
     * An internal frontend, which receives the requests that an old worker forwards.
     *
     * @param isIpv6 whether the frontend serves IPv6 clients. These clients need a separate
     *     frontend, because {@code option forwardfor} accepts only one {@code except} network.
     * @param waits whether the frontend delays requests by one second. The delay gives the old
     *     worker time to hand over its stick tables.
     */
    record Frontend(boolean isIpv6, boolean waits) {
        String name() {
            return PREFIX + (isIpv6 ? "ipv6" : "main") + (waits ? "-sticky" : "");
        }

        /**
         * Returns the proxy mode of this frontend. A frontend that delays requests must start in
         * TCP mode. In HTTP mode, HAProxy ends the delay as soon as it has received the whole
         * request.
         */
        Mode mode() {
            return waits ? Mode.TCP : Mode.HTTP;
        }
    }

    private final List<String> headerOptions;
    private final List<String> lenientOptions;
    private final List<Frontend> frontends;

    /**
     * Determines the internal frontends that a configuration needs.
     *
     * @param sections the backends of all services
     * @param configText the configuration from all files that HAProxy loads
     */
    RequestForwarding(Collection<BackendSection> sections, String configText) {
        List<BackendSection> forwarding =
                sections.stream().filter(RequestForwarding::appliesTo).toList();
        headerOptions =
                HEADER_OPTIONS.stream()
                        .filter(option ->
                                forwarding.stream().anyMatch(section -> section.has(option)))
                        .toList();
        frontends = forwarding.stream().flatMap(this::frontends).distinct().toList();
        BackendSection all = BackendSection.of(configText);
        lenientOptions = LENIENT_OPTIONS.stream().filter(all::has).toList();
    }

    /**
     * Returns whether a backend's requests can be forwarded to the current worker. The backend must
     * use HTTP and have no {@code redirect} directive. A forwarded request passes through the
     * backend twice. An {@code http-request redirect} rule can be skipped on the second pass, but a
     * {@code redirect} directive cannot.
     */
    private static boolean appliesTo(BackendSection section) {
        return section.isHttp() && !section.has("redirect");
    }

    /**
     * Modifies a template section so that its rules are not applied twice to a forwarded request.
     * Only {@code defaults} sections and sections that contain {@code @servers} are modified.
     *
     * <p>If the section uses a kind of rule from {@code SKIP_ACTIONS}, such as {@code
     * http-request}, this method inserts a rule that lets forwarded requests skip the remaining
     * rules of that kind. In a section with {@code @servers}, it also inserts an {@code @rules}
     * directive, which expands to the result of {@link #rules}.
     */
    static void prepareSection(List<String> lines) {
        int servers = indexOf(lines, "@servers");
        if (servers < 0 && indexOf(lines, "defaults") != 0) {
            return;
        }
        if (servers > 0) {
            String key = lines.get(servers).strip().split("[\\s#]+", -1)[1];
            insertBefore(lines, "http-request|use_backend|use-server|@servers", "@rules " + key);
        }
        for (String action : SKIP_ACTIONS) {
            insertBefore(lines, ruleSet(action).replace(" ", "\\s+"), "    " + skipRule(action));
        }
    }

    /**
     * Inserts {@code line} before the first line that matches {@code regex}, and does nothing if
     * there is no match. If an {@code .if} block starts before the match, the line is inserted
     * before that block instead. The line is not simply put at the top of the section, because
     * HAProxy warns about rule sets that are out of order.
     */
    private static void insertBefore(List<String> lines, String regex, String line) {
        if (indexOf(lines, regex) >= 0) {
            lines.add(indexOf(lines, regex + "|\\.if"), line);
        }
    }

    private static int indexOf(List<String> lines, String regex) {
        Predicate<String> matches = Pattern.compile("^\\s*(" + regex + ")(\\s|$)").asPredicate();
        return IntStream.range(0, lines.size())
                .filter(i -> matches.test(lines.get(i)))
                .findFirst()
                .orElse(-1);
    }

    /**
     * Returns the rules that make forwarded requests bypass the other rules of a generated backend.
     */
    static List<String> skipRules(BackendSection section) {
        return SKIP_ACTIONS.stream()
                .filter(action -> section.has(ruleSet(action)))
                .map(RequestForwarding::skipRule)
                .toList();
    }

    private static String ruleSet(String action) {
        return action.substring(0, action.lastIndexOf(' '));
    }

    private static String skipRule(String action) {
        return action + " if " + IS_FORWARDED;
    }

    /**
     * Returns the rules that mark a request for forwarding. They must precede the backend's own
     * rules.
     */
    static List<String> rules(String backend, BackendSection section) {
        if (!appliesTo(section)) {
            return List.of();
        }
        List<String> lines = new ArrayList<>();
        lines.add(
                "http-request set-var(txn.registry_forward) bool(1) if { stopping } !"
                        + IS_FORWARDED);
        String condition = " if " + MUST_FORWARD;
        lines.add("http-request set-header registry-backend " + backend + condition);
        section.last("cookie")
                .flatMap(RequestForwarding::preserveCookie)
                .ifPresent(rule -> lines.add(rule + condition));
        return lines;
    }

    /**
     * Returns a rule that lets the current worker see the persistence cookie of a forwarded
     * request. The rule is needed because the old worker removes the cookie or its server prefix
     * before forwarding. Returns empty if the {@code cookie} directive needs no such rule.
     */
    private static Optional<String> preserveCookie(String directive) {
        List<String> words = List.of(directive.replace("\"", "").split(" "));
        if (words.size() < 2) {
            return Optional.empty();
        }
        String name = words.get(1);
        if (words.contains("prefix")) {
            // Duplicate the "SERVER~" prefix of the cookie value. The request passes through both
            // the old and the current worker, and each worker removes one prefix.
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
     * Returns the backend directives with which an old worker forwards requests to the current
     * worker. The list is empty if the backend does not support forwarding.
     *
     * @param address maps the name of an internal frontend to its socket address, followed by the
     *     server options for connecting to that address
     */
    List<String> servers(BackendSection section, UnaryOperator<String> address) {
        if (!appliesTo(section)) {
            return List.of();
        }
        // The forwarding servers must not take part in load balancing. Normally they are marked as
        // disabled, which also hides them from the metrics. Forwarded requests still reach them
        // because of force-persist. A backend with a persistence cookie gives them weight 0
        // instead, because force-persist would make the old worker delete that cookie from the
        // response.
        boolean hasCookie = section.has("cookie");
        String options =
                (hasCookie ? "weight 0" : "disabled")
                        + " no-check no-agent-check non-stick maxconn 0 id ";
        List<String> lines = new ArrayList<>();
        lines.add((hasCookie ? "ignore" : "force") + "-persist if { stopping } !" + IS_FORWARDED);
        for (Frontend frontend : frontends(section).toList()) {
            String server = frontend.isIpv6() ? "present-worker6" : "present-worker";
            String family = frontend.isIpv6() ? " { src -m sub : }" : "";
            int id = SlotLayout.MAX_SLOTS + (frontend.isIpv6() ? 3 : 2);
            lines.add("use-server " + server + " if " + MUST_FORWARD + family);
            lines.add("server " + server + " " + address.apply(frontend.name()) + options + id);
        }
        return lines;
    }

    /**
     * Returns the internal frontends to which a backend forwards requests. The IPv6 frontend, if
     * any, must come first, because the {@code use-server} rule for the main frontend also matches
     * IPv6 clients.
     */
    private Stream<Frontend> frontends(BackendSection section) {
        boolean waits = section.has("stick on") || section.has("stick match");
        var main = new Frontend(false, waits);
        return headerOptions.isEmpty()
                ? Stream.of(main)
                : Stream.of(new Frontend(true, waits), main);
    }

    /** Returns the internal frontends of all backends. */
    List<Frontend> frontends() {
        return frontends;
    }

    /** Returns the directives of an internal frontend, other than its mode and address. */
    List<String> frontendLines(Frontend frontend) {
        List<String> lines = new ArrayList<>(lenientOptions);
        // The old worker has already added the headers of "option forwardfor" and "option
        // originalto", so they must not be added again. To prevent that, set each option here with
        // an "except" network that matches every client. The frontend's "except" network also
        // disables the same option in the backend.
        String everyClient = frontend.isIpv6() ? "::/0" : "0.0.0.0/0";
        headerOptions.forEach(option -> lines.add(option + " except " + everyClient));
        if (frontend.waits()) {
            lines.add("tcp-request inspect-delay 1s");
            lines.add("tcp-request content switch-mode http if WAIT_END");
        }
        """
        no log
        http-request disable-l7-retry unless { method GET HEAD }
        http-request set-var(txn.backend) req.hdr(registry-backend)
        http-request add-header cookie %[req.fhdr(registry-cookie)] if { req.fhdr(registry-cookie) -m reg =. }
        http-request del-header registry-backend
        http-request del-header registry-cookie
        use_backend %[var(txn.backend)]
        """
                .lines()
                .forEach(lines::add);
        return lines;
    }
}
