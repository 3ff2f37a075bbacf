package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Locale;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import registry.api.ApiException;

/** Tests that the OpenAPI specification lists exactly the routes that are served. */
class OpenApiTest {
    private static final Pattern PATH = Pattern.compile("^  (/[^:]*):$");
    private static final Pattern METHOD = Pattern.compile("^    (get|put|post|delete|patch|head):$");

    @Test
    void specificationMatchesRouteTable() throws IOException {
        var documented = new TreeSet<String>();
        String path = "";
        for (String line : specification().lines().toList()) {
            if (line.startsWith("components:")) {
                break;
            }
            Matcher pathMatcher = PATH.matcher(line);
            Matcher methodMatcher = METHOD.matcher(line);
            if (pathMatcher.matches()) {
                // A trailing path parameter corresponds to a prefix route. Any other path
                // parameter corresponds to a wildcard.
                path = pathMatcher.group(1).replaceAll("\\{\\w+}$", "").replaceAll("\\{\\w+}", "*");
            } else if (methodMatcher.matches()) {
                documented.add(methodMatcher.group(1).toUpperCase(Locale.ROOT) + " " + path);
            }
        }
        try (var api = TestApi.start()) {
            var served = api.http.routes().all().stream()
                    .map(route -> route.method() + " " + route.path())
                    .collect(Collectors.toCollection(TreeSet::new));
            assertThat(documented).isEqualTo(served);
        }
    }

    private static String specification() throws IOException {
        try (var in = ApiException.class.getResourceAsStream("/openapi/registry.yaml")) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        }
    }
}
