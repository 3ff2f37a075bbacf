package registry.server.authmethod;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/**
 * The mapped claims of a verified JWT, against which the selectors of binding rules are evaluated. Claims that are
 * missing from the JWT have no entry. As in Consul, lists omit empty strings, and numbers are truncated to integers.
 */
record Identity(
        @JsonProperty("value") Map<String, String> values,
        @JsonProperty("list") Map<String, List<String>> lists) {
    /**
     * Returns the identity that results from applying an auth method's claim mappings to the claims of a JWT.
     *
     * @throws registry.api.ApiException of kind {@code FORBIDDEN} if a mapped claim, or an element of a mapped list
     *     claim, is not a string, number or boolean
     */
    static Identity of(JwtConfig config, JsonNode claims) {
        var values = new HashMap<String, String>();
        config.claimMappings().forEach((claim, target) -> {
            JsonNode value = find(claims, claim);
            if (isPresent(value)) {
                values.put(target, scalar(claim, value));
            }
        });
        var lists = new HashMap<String, List<String>>();
        config.listClaimMappings().forEach((claim, target) -> {
            JsonNode value = find(claims, claim);
            if (isPresent(value)) {
                Stream<JsonNode> elements = value.isArray() ? value.valueStream() : Stream.of(value);
                lists.put(
                        target,
                        elements.map(each -> scalar(claim, each))
                                .filter(each -> !each.isEmpty())
                                .toList());
            }
        });
        return new Identity(values, lists);
    }

    private static JsonNode find(JsonNode claims, String nameOrPointer) {
        return nameOrPointer.startsWith("/") ? claims.at(nameOrPointer) : claims.path(nameOrPointer);
    }

    private static boolean isPresent(JsonNode value) {
        return !value.isMissingNode() && !value.isNull();
    }

    private static String scalar(String claim, JsonNode value) {
        if (value.isContainer() || value.isNull()) {
            throw Denials.of("claim \"" + claim + "\" is not a string, number or boolean");
        }
        return value.isFloatingPointNumber() ? Long.toString(value.numberValue().longValue()) : value.asString("");
    }
}
