package registry.api.json;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.lang.reflect.RecordComponent;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Pattern;
import tools.jackson.databind.PropertyNamingStrategies.NamingBase;

/**
 * Converts the names of record components to the field names of Consul's API, for example {@code serviceId} to
 * {@code ServiceID}.
 */
public final class ConsulNamingStrategy extends NamingBase {
    private static final Set<String> ACRONYMS = Set.of(
            "ID", "IDS", "TTL", "HTTP", "HTTPS", "TCP", "UDP", "DNS", "TLS", "URL", "ACL", "WAN", "LAN", "GRPC", "CAS");
    private static final Pattern WORD = Pattern.compile("_(.)");
    private static final ConsulNamingStrategy INSTANCE = new ConsulNamingStrategy();

    /** Returns the JSON field name of a record component. */
    public static String of(RecordComponent component) {
        JsonProperty property = component.getAccessor().getAnnotation(JsonProperty.class);
        return property == null || property.value().isEmpty()
                ? INSTANCE.translate(component.getName())
                : property.value();
    }

    /** Returns the JSON field name for a configuration key, for example {@code ServiceID} for {@code service_id}. */
    public static String of(String key) {
        return INSTANCE.translate(
                WORD.matcher(key).replaceAll(word -> word.group(1).toUpperCase(Locale.ROOT)));
    }

    @Override
    public String translate(String name) {
        var out = new StringBuilder(name.length());
        int start = 0;
        for (int i = 1; i <= name.length(); i++) {
            if (i == name.length() || Character.isUpperCase(name.charAt(i))) {
                String word = name.substring(start, i);
                String upper = word.toUpperCase(Locale.ROOT);
                if (upper.equals("IDS")) {
                    out.append("IDs");
                } else if (ACRONYMS.contains(upper)) {
                    out.append(upper);
                } else {
                    out.append(upper.charAt(0)).append(word, 1, word.length());
                }
                start = i;
            }
        }
        return out.toString();
    }
}
