package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that no error or warning about a mistyped configuration quotes a secret. */
class ConfigSecretsTest {
    /** A short password, a UUID, a Base64 key and a number. Each of them contains 4711. */
    private static final List<String> SECRETS = List.of(
            "pw4711", "a4711b2c-1111-2222-3333-444444444444", "x4711/VyVRj5jsiYEkM+tFQYfWyJIv4s3XkvDwy7Cu5s=", "47119");

    private static final Pattern PUNCTUATION = Pattern.compile("[\"=:,{}\\[\\]]");
    private static final Pattern STRING_OR_CONTAINER = Pattern.compile("\"[^\"]*\"|\\[[^\\[\\]]*]|\\{[^{}]*}");

    @TempDir
    Path directory;

    @ParameterizedTest
    @ValueSource(
            strings = {
                "encrypt = \"SECRET\" acl { enabled = true }",
                "acl { tokens { agent = \"SECRET\" default = \"SECRET\" } }",
                "retry_join = [\"provider=aws secret_access_key=SECRET\"]",
                "retry_join_wan = [\"provider=aws tag_key=a secret_access_key=SECRET\", \"exec=list SECRET\"]",
                "service { name = \"a\" token = \"SECRET\" check { ttl = \"1s\" } }",
                "check { name = \"a\" interval = \"9s\" args = [\"probe\", \"SECRET\"] }",
                "check { name = \"a\" interval = \"9s\" http = \"http://u:SECRET@a\" header { Key = [\"SECRET\"] } }",
                "watches = [{ type = \"health\" token = \"SECRET\" args = [\"notify\", \"SECRET\"] }]",
                "watches { type = \"nodes\" handler_type = \"http\" http_handler_config { path = \"http://a/SECRET\" } }",
                "snapshot_agent { command = \"upload SECRET\" }",
                "{\"acl\": {\"tokens\": {\"agent\": \"SECRET\", \"default\": \"SECRET\"}}, \"encrypt\": \"SECRET\"}",
                "{\"watches\": [{\"type\": \"nodes\", \"args\": [\"notify\", \"SECRET\"]}]}",
                "{\"check\": {\"name\": \"a\", \"ttl\": \"9s\", \"header\": {\"Key\": [\"SECRET\"]}}}"
            })
    void messagesOmitSecretAfterAnyTypo(String valid) {
        String file = valid.startsWith("{") ? "a.json" : "a.hcl";
        var messages = new TreeSet<String>();
        for (String typo : typos(valid)) {
            for (String secret : SECRETS) {
                var sources = new Sources(directory).file(file, typo.replace("SECRET", secret));
                try {
                    LoadedConfig loaded = sources.load();
                    messages.addAll(loaded.warnings());
                    messages.addAll(loaded.errors());
                } catch (ConfigException e) {
                    messages.add(e.getMessage());
                }
            }
        }
        assertThat(messages)
                .isNotEmpty()
                .filteredOn(message -> message.replace(directory.toString(), "").contains("4711"))
                .isEmpty();
    }

    /** Returns each text that lacks one punctuation mark, or has another type in place of a value with a secret. */
    private static List<String> typos(String text) {
        var typos = new ArrayList<String>();
        PUNCTUATION.matcher(text).results().forEach(mark -> typos.add(replace(text, mark.start(), mark.end(), "")));
        Matcher value = STRING_OR_CONTAINER.matcher(text);
        for (int start = 0; start < text.length(); start++) {
            if (value.region(start, text.length()).lookingAt() && value.group().contains("SECRET")) {
                for (String other : List.of("SECRET", "\"SECRET\"", "= \"SECRET\"", "[\"SECRET\"]", "[SECRET]")) {
                    typos.add(replace(text, start, value.end(), other));
                }
            }
        }
        return typos;
    }

    private static String replace(String text, int start, int end, String replacement) {
        return text.substring(0, start) + replacement + text.substring(end);
    }

    @Test
    void rejectsPrivateKeyInPlaceOfItsPath() {
        String hcl = "cert_file = \"a.pem\" key_file = \"-----BEGIN PRIVATE KEY-----\\n4711\"";
        assertThat(new Sources(directory).file("a.hcl", hcl).loadError())
                .isEqualTo("key_file: found PEM data, expected a path");
    }

    @Test
    void syntaxErrorNamesThePlaceOfTheOmittedValue() {
        assertThat(new Sources(directory)
                        .file("a.json", "{\"encrypt\": pw4711}")
                        .loadError())
                .contains("a.json: found a word, expected a value", "(line 1, column ");
        assertThat(new Sources(directory).file("a.json", "{\"encrypt\":\n").loadError())
                .isEqualTo("failed to parse a.json: unexpected end of JSON input");
    }
}
