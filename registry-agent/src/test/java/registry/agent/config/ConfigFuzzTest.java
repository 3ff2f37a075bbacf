package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.agent.config.ValueType.Section;
import registry.agent.config.ValueType.SectionMap;
import registry.agent.config.ValueType.Sections;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * Fuzz tests for the configuration loader. Every input must either load or fail with a {@code ConfigException} that has
 * a message.
 */
class ConfigFuzzTest {
    private static final int FILES_PER_SEED = 800;
    private static final List<String> STRINGS = List.of(
            "",
            "x",
            "10s",
            "0",
            "-1s",
            "127.0.0.1",
            "::",
            "http://x",
            "a\u0000b",
            "service",
            "passing",
            "{{x}}",
            "{{ GetPrivateIP }}",
            "[::1]",
            "unix:///x",
            "provider=aws",
            "é\n",
            "1e9h");

    @TempDir
    private Path directory;

    @Test
    @Tag("verify")
    void throwsOnlyConfigExceptionForRandomFiles() {
        readFiles(1);
    }

    @Test
    @Tag("soak")
    void throwsOnlyConfigExceptionForManySeeds() {
        long first = System.nanoTime();
        for (long seed = first; seed < first + 20; seed++) {
            readFiles(seed);
        }
    }

    private void readFiles(long seed) {
        var random = new Random(seed);
        int accepted = 0;
        for (int n = 0; n < FILES_PER_SEED; n++) {
            String text = value(random, SettingsTable.CONFIG, 0).toString();
            if (random.nextInt(10) == 0) {
                text = text.substring(0, random.nextInt(text.length() + 1));
            }
            try {
                new Sources(directory).file("f.json", text).config();
                accepted++;
            } catch (ConfigException e) {
                assertThat(e.getMessage()).as("seed %d: %s", seed, text).isNotBlank();
            } catch (RuntimeException e) {
                fail("seed " + seed + ": " + text, e);
            }
        }
        assertThat(accepted).as("seed %d: at least one file is valid", seed).isPositive();
    }

    @Test
    void throwsOnlyConfigExceptionForRandomBytes() {
        long seed = 2;
        var random = new Random(seed);
        for (int n = 0; n < 1000; n++) {
            var bytes = new byte[random.nextInt(40)];
            random.nextBytes(bytes);
            try {
                SourceReader.parse("f.json", bytes);
            } catch (ConfigException e) {
                assertThat(e.getMessage()).as("seed %d", seed).startsWith("failed to parse f.json: ");
            } catch (RuntimeException e) {
                fail("seed " + seed + ": " + new String(bytes, StandardCharsets.ISO_8859_1), e);
            }
        }
    }

    private static JsonNode value(Random random, ValueType valueType, int depth) {
        if ((depth > 0 && random.nextInt(12) == 0) || depth > 4) {
            return arbitraryValue(random, depth);
        }
        JsonNodeFactory json = JsonNodeFactory.instance;
        return switch (valueType) {
            case Section section -> section(random, section, depth);
            case Sections sections -> list(random, sections.of(), depth);
            case SectionMap map -> json.objectNode().set("lan_ipv4", value(random, map.of(), depth + 1));
            case ValueType.Scalar scalar ->
                switch (scalar) {
                    case TEXT -> text(random);
                    case BOOL -> json.booleanNode(random.nextInt(4) == 0);
                    case INT, PORT, SERVICE_PORT, NUMBER -> json.numberNode(random.nextInt(100) - 1);
                    case DURATION -> json.stringNode(random.nextInt(100) + "h");
                    case TEXTS -> json.arrayNode().add(text(random));
                    case TEXT_MAP -> json.objectNode().set("k", text(random));
                    case TEXTS_MAP ->
                        json.objectNode().set("k", json.arrayNode().add(text(random)));
                    case ANY -> arbitraryValue(random, depth);
                };
        };
    }

    private static ObjectNode section(Random random, Section section, int depth) {
        ObjectNode object = JsonNodeFactory.instance.objectNode();
        List<String> names = List.copyOf(section.keys().keySet());
        for (int n = random.nextInt(5); n > 0; n--) {
            String name = names.get(random.nextInt(names.size()));
            object.set(name, value(random, section.keys().get(name).type(), depth + 1));
        }
        return object;
    }

    private static ArrayNode list(Random random, Section elementType, int depth) {
        ArrayNode list = JsonNodeFactory.instance.arrayNode();
        for (int n = random.nextInt(3); n > 0; n--) {
            list.add(value(random, elementType, depth + 1));
        }
        return list;
    }

    private static JsonNode text(Random random) {
        return JsonNodeFactory.instance.stringNode(STRINGS.get(random.nextInt(STRINGS.size())));
    }

    private static JsonNode arbitraryValue(Random random, int depth) {
        JsonNodeFactory json = JsonNodeFactory.instance;
        return switch (random.nextInt(depth > 6 ? 5 : 8)) {
            case 0 -> json.nullNode();
            case 1 -> json.numberNode(random.nextDouble() * 1e19);
            case 2 -> json.booleanNode(true);
            case 3 -> json.numberNode(-70000);
            case 4 -> text(random);
            case 5 -> json.arrayNode().add(arbitraryValue(random, depth + 1)).add(arbitraryValue(random, depth + 1));
            case 6 -> {
                ObjectNode watch = json.objectNode();
                watch.set(
                        List.of("type", "key", "args", "handler_type", "tag").get(random.nextInt(5)),
                        arbitraryValue(random, depth + 1));
                yield json.arrayNode().add(watch.put("type", "services"));
            }
            default -> json.objectNode().set("Odd", arbitraryValue(random, depth + 1));
        };
    }
}
