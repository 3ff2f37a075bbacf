package registry.agent.check;

import java.io.IOException;
import java.net.ProtocolException;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import registry.agent.outbound.OutboundRequest;
import registry.common.client.Http1RequestEncoder;
import registry.common.net.GoUrl;

/**
 * A check that sends an HTTP request. A 2xx status is passing, 429 is a warning, and anything else is critical. Unless
 * {@code disableRedirects} is set, the check follows up to ten redirects, to HTTP and HTTPS URLs only. The check reads
 * up to about 1 MiB of the response body, and its output includes the last bytes that were read.
 */
record HttpCheck(String http, String method, Map<String, List<String>> header, String body, boolean disableRedirects)
        implements Check {
    private static final int MAX_REDIRECTS = 10;

    private String verb() {
        return method.isEmpty() ? "GET" : method;
    }

    @Override
    public Optional<String> validate() {
        try {
            // Spaces in the URL are allowed, because they are escaped when the request is sent.
            new Http1RequestEncoder(verb(), http.replace(' ', '+')).addAll(header);
            return Optional.empty();
        } catch (ProtocolException e) {
            return Optional.of(String.valueOf(e.getMessage()));
        }
    }

    private static Map<String, List<String>> withDefaults(Map<String, List<String>> header) {
        Map<String, List<String>> all = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        all.putAll(header);
        // As in Consul, an empty value of these headers selects the default.
        for (String name : List.of("Host", "Authorization", "User-Agent", "Accept")) {
            if (all.getOrDefault(name, List.of()).stream().allMatch(String::isEmpty)) {
                all.remove(name);
            }
        }
        all.putIfAbsent("User-Agent", List.of("Consul Health Check"));
        all.putIfAbsent("Accept", List.of("text/plain, text/*, */*"));
        // Ignore configured values for these headers. OutboundRequest always closes the connection
        // after one request, and sets the body length itself.
        all.remove("Connection");
        all.remove("Content-Length");
        all.remove("Transfer-Encoding");
        return all;
    }

    @Override
    public CheckResult run(Context context) throws InterruptedException {
        String redactedUrl = GoUrl.withoutSecrets(http);
        try {
            OutboundRequest.Response response = sendFollowingRedirects(context);
            String output =
                    "HTTP %s %s: %s Output: %s".formatted(verb(), redactedUrl, response.status(), response.body());
            if (response.code() >= 200 && response.code() <= 299) {
                return CheckResult.passing(output);
            }
            return response.code() == 429 ? CheckResult.warning(output) : CheckResult.critical(output);
        } catch (IllegalArgumentException e) {
            return CheckResult.critical(String.valueOf(e.getMessage()));
        } catch (IOException e) {
            // Use Go's format, for example: Get "http://127.0.0.1:1/": dial tcp 127.0.0.1:1:
            // connect: connection refused
            String verb = verb().charAt(0) + verb().substring(1).toLowerCase(Locale.ROOT);
            return CheckResult.critical(verb + " \"" + redactedUrl + "\": " + e.getMessage());
        }
    }

    private OutboundRequest.Response sendFollowingRedirects(Context context) throws IOException, InterruptedException {
        long deadline = System.nanoTime() + context.timeout().toNanos();
        GoUrl first = GoUrl.parse(http);
        GoUrl currentUrl = first;
        String verb = verb();
        String payload = body;
        Map<String, List<String>> all = withDefaults(header);
        Map<String, List<String>> fields = all;
        for (int followed = 0; ; followed++) {
            var exchange =
                    new OutboundRequest(currentUrl, verb, fields, payload, context.tls(), deadline, context.maxBytes());
            OutboundRequest.Response response = exchange.run();
            if (disableRedirects || !response.isRedirect()) {
                return response;
            }
            if (followed == MAX_REDIRECTS) {
                throw new IOException("stopped after " + MAX_REDIRECTS + " redirects");
            }
            GoUrl nextUrl = resolveRedirect(currentUrl, response.location());
            if (!response.preservesRequest() && !verb.equals("HEAD")) {
                verb = "GET";
                payload = "";
            }
            // As in Go, a custom Host header applies until the first redirect to an absolute URL.
            boolean keepsHost = fields.containsKey("Host")
                    && GoUrl.parse(response.location()).scheme().isEmpty();
            fields = redirectHeaders(all, keepsHost, isSameOrSubdomain(nextUrl, first));
            currentUrl = nextUrl;
        }
    }

    private static boolean isSameOrSubdomain(GoUrl url, GoUrl parent) {
        String host = "." + url.host().toLowerCase(Locale.ROOT);
        return host.endsWith("." + parent.host().toLowerCase(Locale.ROOT));
    }

    private static Map<String, List<String>> redirectHeaders(
            Map<String, List<String>> all, boolean keepsHost, boolean keepsCredentials) {
        Map<String, List<String>> kept = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        kept.putAll(all);
        if (!keepsHost) {
            kept.remove("Host");
        }
        if (!keepsCredentials) {
            kept.remove("Authorization");
            kept.remove("Cookie");
            kept.remove("X-Consul-Token");
        }
        return kept;
    }

    private static GoUrl resolveRedirect(GoUrl from, String location) throws IOException {
        try {
            return from.resolve(location);
        } catch (IllegalArgumentException e) {
            throw new IOException(
                    "failed to parse Location header \"%s\": %s"
                            .formatted(GoUrl.withoutSecrets(location), e.getMessage()),
                    e);
        }
    }
}
