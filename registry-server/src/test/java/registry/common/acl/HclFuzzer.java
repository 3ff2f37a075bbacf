package registry.common.acl;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.hcl.HclParser;
import registry.server.Corpus;

/**
 * Fuzzes the HCL parser and the ACL rule parser. Invalid input must be rejected with a parse error and must not cause
 * any other exception.
 */
public final class HclFuzzer {
    private HclFuzzer() {}

    public static void fuzzerInitialize() throws IOException {
        Corpus.add("key_prefix \"a/\" { policy = \"write\" }\noperator = \"read\" # comment\n");
        Corpus.add("{\"service\": {\"web\": [{\"policy\": \"read\", \"intentions\": \"deny\"}]}}");
        Corpus.add(
                "a = [1, -0x1f, 2.5e3, true, \"\\u00e9\\x41\\101${b(\"c\")}\", {d = 1},] /* e */\nf = <<-EOF\n  g\n  EOF\n");
    }

    public static void fuzzerTestOneInput(byte[] input) {
        String text = new String(input, UTF_8);
        try {
            Json.write(HclParser.parse(text));
        } catch (HclParser.SyntaxException expected) {
            // The text is not valid HCL. Continue, because it may still be a policy in JSON.
        }
        try {
            CompiledPolicy.of(Rule.parse(text), false).allowsPrefix(Permission.read(Resource.KEY, "a/b"));
        } catch (ApiException expected) {
            // The rules are invalid.
        }
    }
}
