package registry.haproxy.config;

import java.io.Reader;
import java.util.Set;
import java.util.regex.Pattern;
import org.snakeyaml.engine.v2.api.LoadSettings;
import org.snakeyaml.engine.v2.events.ScalarEvent;
import org.snakeyaml.engine.v2.schema.FailsafeSchema;
import tools.jackson.core.JsonToken;
import tools.jackson.core.ObjectReadContext;
import tools.jackson.core.io.IOContext;
import tools.jackson.dataformat.yaml.YAMLFactory;
import tools.jackson.dataformat.yaml.YAMLParser;

/**
 * Reads unquoted booleans, nulls and integers as YAML 1.1 defines them, such as {@code yes} and {@code 10_000}. Ansible
 * and many other tools write that version, but Jackson reads only 1.2. No setting is a fraction, so {@code 1.10} is
 * text.
 */
final class Yaml11Factory extends YAMLFactory {
    private static final LoadSettings UNTYPED =
            LoadSettings.builder().setSchema(new FailsafeSchema()).build();
    private static final Pattern INTEGER =
            Pattern.compile("[-+]?(0|[1-9][0-9_]*|0_*[0-7][0-7_]*|0b_*[01][01_]*|0x_*\\p{XDigit}[\\p{XDigit}_]*)");

    /** The tags whose values are read like unquoted ones. LibYAML writes {@code ! "5"} if it must quote a number. */
    private static final Set<String> RESOLVED_TAGS = Set.of("!", "tag:yaml.org,2002:bool");

    @Override
    protected YAMLParser _createParser(ObjectReadContext context, IOContext io, Reader text) {
        int features = context.getStreamReadFeatures(_streamReadFeatures);
        return new YAMLParser(context, io, _getBufferRecycler(), features, _formatReadFeatures, UNTYPED, text, false) {
            @Override
            protected JsonToken _decodeScalar(ScalarEvent scalar) {
                JsonToken token = super._decodeScalar(scalar);
                if (!scalar.getImplicit().canOmitTagInPlainScalar()
                        && scalar.getTag().filter(RESOLVED_TAGS::contains).isEmpty()) {
                    return token;
                }
                String word = scalar.getValue();
                return switch (word) {
                    case "true", "True", "TRUE", "yes", "Yes", "YES", "on", "On", "ON" -> JsonToken.VALUE_TRUE;
                    case "false", "False", "FALSE", "no", "No", "NO", "off", "Off", "OFF" -> JsonToken.VALUE_FALSE;
                    case "", "~", "null", "Null", "NULL" -> JsonToken.VALUE_NULL;
                    default -> INTEGER.matcher(word).matches() ? _decodeNumberScalar(word, word.length()) : token;
                };
            }
        };
    }
}
