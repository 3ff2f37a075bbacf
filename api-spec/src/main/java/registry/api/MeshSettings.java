package registry.api;

import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * Normalizes the {@code Proxy} and {@code Connect} fields of a service. The registry has no service mesh, so it only
 * stores and returns these settings. Unset fields are removed. If a service has no mesh settings, Consul clients expect
 * {@code Proxy} to be {@code {"MeshGateway":{},"Expose":{}}} and {@code Connect} to be {@code {}}.
 */
final class MeshSettings {
    static final JsonNode NO_PROXY = with(object(), "MeshGateway", object(), "Expose", object());
    static final JsonNode NO_CONNECT = object();

    private MeshSettings() {}

    static JsonNode proxy(@Nullable JsonNode settings) {
        if (settings == null || settings.isEmpty() || settings.equals(NO_PROXY)) {
            return NO_PROXY;
        }
        ObjectNode proxy = withoutUnsetFields(settings);
        JsonNode gateway = withoutUnsetFields(settings.path("MeshGateway"));
        JsonNode expose = withoutUnsetFields(settings.path("Expose"));
        proxy.remove("MeshGateway");
        proxy.remove("Expose");
        with(proxy, "MeshGateway", gateway, "Expose", expose);
        return proxy.equals(NO_PROXY) ? NO_PROXY : proxy;
    }

    static JsonNode connect(@Nullable JsonNode settings) {
        return settings == null || settings.isEmpty() ? NO_CONNECT : withoutUnsetFields(settings);
    }

    private static ObjectNode withoutUnsetFields(JsonNode settings) {
        ObjectNode set = object();
        for (Map.Entry<String, JsonNode> field : settings.properties()) {
            if (!Json.isZero(field.getValue())) {
                set.set(field.getKey(), field.getValue());
            }
        }
        return set;
    }

    private static ObjectNode object() {
        return JsonNodeFactory.instance.objectNode();
    }

    private static ObjectNode with(ObjectNode object, String name, JsonNode value, String other, JsonNode otherValue) {
        object.set(name, value);
        object.set(other, otherValue);
        return object;
    }
}
