package registry.it.compatibility;

import static java.util.stream.Collectors.joining;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.function.Supplier;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * A generated configuration directory for {@link DefinitionComparisonIT}. It uses few IDs, so that they repeat within
 * and across files. A service's port and a check's notes identify the definition that took effect.
 *
 * <p>It avoids two cases in {@code docs/differences-from-consul.md}: IDs that differ only in case, and a check whose ID
 * another service or the node also uses.
 */
final class DefinitionFiles {
    /** Names whose byte order differs from their numeric and alphabetical order. Agents skip the last one. */
    private static final List<String> FILE_NAMES =
            List.of("10-a.json", "9-a.hcl", "Z.hcl", "a-b.json", "a.hcl", "a.json", "z.json.bak");

    private static final List<String> SERVICE_IDS = List.of("web", "web-2", "db", "cache");

    private final Path directory;
    private final Random random;
    private final Map<String, String> contents = new TreeMap<>();
    private int serial;

    DefinitionFiles(Path directory, long seed) throws IOException {
        this.directory = directory;
        random = new Random(seed);
        // Standalone checks in earlier and later files can always refer to this service.
        write("M.hcl", "service { name = \"web\" }\n");
        for (String name : FILE_NAMES) {
            generate(name);
        }
    }

    /** Adds, replaces or deletes up to three files. */
    void edit() throws IOException {
        for (int count = random.nextInt(4); count > 0; count--) {
            String name = pick(FILE_NAMES);
            if (random.nextBoolean()) {
                generate(name);
            } else if (contents.remove(name) != null) {
                Files.delete(directory.resolve(name));
            }
        }
    }

    private void generate(String name) throws IOException {
        ObjectNode file = JsonNodeFactory.instance.objectNode();
        declare(file, "service", this::service);
        declare(file, "check", this::standaloneCheck);
        write(name, name.endsWith(".hcl") ? hclFields(file) : file.toString());
    }

    private void write(String name, String text) throws IOException {
        contents.put(name, text);
        Files.writeString(directory.resolve(name), text);
    }

    /** Adds definitions under the singular key, the plural key, neither, or both in either order. */
    private void declare(ObjectNode parent, String singular, Supplier<ObjectNode> definition) {
        var keys = new ArrayList<>(List.of(singular, singular + "s"));
        Collections.shuffle(keys, random);
        for (String key : keys.subList(0, random.nextInt(3))) {
            if (key.equals(singular)) {
                parent.set(key, definition.get());
            } else {
                ArrayNode list = parent.putArray(key);
                for (int count = random.nextInt(4); count > 0; count--) {
                    list.add(definition.get());
                }
            }
        }
    }

    private ObjectNode service() {
        String id = pick(SERVICE_IDS);
        ObjectNode service = JsonNodeFactory.instance.objectNode().put("name", id);
        service.put("port", ++serial);
        sometimes(() -> service.put("id", id).put("name", pick(SERVICE_IDS)));
        sometimes(() -> service.put("address", "host-" + serial));
        sometimes(() -> service.put("token", "token-" + serial));
        sometimes(() -> service.putArray("tags").add("tag-" + serial).add("common"));
        sometimes(() -> service.putObject("meta").put("key-" + serial, "value"));
        sometimes(() -> service.putObject("weights").put("passing", serial).put("warning", 2));
        declare(service, "check", () -> embeddedCheck(id));
        return service;
    }

    private ObjectNode embeddedCheck(String serviceId) {
        ObjectNode check = check();
        sometimes(() -> check.put("id", checkIdOf(serviceId)));
        sometimes(() -> check.put("name", "alive"));
        return check;
    }

    private ObjectNode standaloneCheck() {
        ObjectNode check = check().put("name", pick(List.of("disk", "load")));
        sometimes(() -> check.put("id", pick(List.of("disk", "memory"))));
        if (random.nextBoolean()) {
            check.put("service_id", "web")
                    .put(
                            "id",
                            "web-"
                                    + check.path("id")
                                            .asString(check.path("name").asString()));
            sometimes(() -> check.put("id", checkIdOf("web")));
        }
        return check;
    }

    /** Returns an explicit ID, which can equal a generated one. */
    private String checkIdOf(String serviceId) {
        return "service:" + serviceId + pick(List.of("", ":1", ":2", "/alive"));
    }

    private ObjectNode check() {
        ObjectNode check = JsonNodeFactory.instance.objectNode().put("notes", "definition " + ++serial);
        switch (random.nextInt(7)) {
            case 0 -> check.put("interval", "1h").put("http", "http://127.0.0.1:1/");
            case 1 -> check.put("interval", "1h").put("tcp", "127.0.0.1:1");
            case 2 -> check.put("interval", "1h").put("grpc", "127.0.0.1:1");
            case 3 -> check.put("interval", "1h").putArray("args").add("false");
            case 4 -> check.put("alias_service", "web");
            default -> check.put("ttl", "1h");
        }
        return check;
    }

    /** Writes each object as a block or an assignment, and each list of objects as repeated blocks or a list. */
    private String hclFields(JsonNode object) {
        var text = new StringBuilder();
        object.forEachEntry((key, value) -> {
            if (value.path(0).isObject() && random.nextBoolean()) {
                value.forEach(each -> text.append(key + " " + hcl(each) + "\n"));
            } else {
                text.append(key + (value.isObject() && random.nextBoolean() ? " " : " = ") + hcl(value) + "\n");
            }
        });
        return text.toString();
    }

    private String hcl(JsonNode value) {
        if (value.isArray()) {
            return value.valueStream().map(this::hcl).collect(joining(", ", "[", "]"));
        }
        return value.isObject() ? "{\n" + hclFields(value) + "}" : value.toString();
    }

    private void sometimes(Runnable change) {
        if (random.nextInt(3) == 0) {
            change.run();
        }
    }

    private String pick(List<String> values) {
        return values.get(random.nextInt(values.size()));
    }

    @Override
    public String toString() {
        return contents.entrySet().stream()
                .map(file -> file.getKey() + ": " + file.getValue().replace('\n', ' '))
                .collect(joining("\n"));
    }
}
