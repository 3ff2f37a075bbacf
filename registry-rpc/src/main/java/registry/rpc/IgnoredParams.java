package registry.rpc;

import java.util.Collection;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * The names of the URL parameters that an agent has dropped from a write. An agent drops every parameter that its
 * version of the route does not declare.
 *
 * <p>Like Consul, the agent ignores unknown parameters. The agent cannot distinguish a harmless parameter from one that
 * a newer version has introduced, so it reports the dropped names to the leader. The leader rejects the write if its
 * own version of the route declares one of them.
 */
public final class IgnoredParams {
    /**
     * The RPC parameter that carries the comma-separated names of the dropped URL parameters. Every route accepts this
     * parameter.
     */
    public static final String PARAM = "_ignored";

    /**
     * The pattern that an ignored parameter's name must match to be reported to the server. The name of every parameter
     * that a write route accepts matches this pattern. A URL has at most 1,000 parameters, so limiting the length of
     * each name also limits the size of the reported list.
     */
    private static final Pattern NAME = Pattern.compile("[a-zA-Z][a-zA-Z0-9_-]{0,31}");

    private IgnoredParams() {}

    /**
     * Returns the value to send in {@link #PARAM}: the comma-separated names from {@code urlParams} that the route does
     * not accept. Names that do not match the {@code NAME} pattern are left out. Returns an empty string if no name
     * remains.
     */
    public static String encode(RpcRoute route, Collection<String> urlParams) {
        return urlParams.stream()
                .filter(name -> !route.accepts(name) && NAME.matcher(name).matches())
                .collect(Collectors.joining(","));
    }

    /**
     * Returns the names of the URL parameters that the agent has dropped from the request, or an empty list if it
     * reported none.
     */
    public static List<String> of(ServerRequest request) {
        String names = request.first(PARAM);
        return names.isEmpty() ? List.of() : List.of(names.split(","));
    }
}
