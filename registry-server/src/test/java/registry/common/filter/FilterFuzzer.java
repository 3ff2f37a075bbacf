package registry.common.filter;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.re2j.Pattern;
import com.google.re2j.PatternSyntaxException;
import java.io.IOException;
import registry.api.ApiException;
import registry.api.ServiceEntry;
import registry.api.json.Json;
import registry.server.Corpus;

/**
 * Fuzzes filter expressions. Also checks that a compiled regular expression is not much larger than its estimated size.
 */
public final class FilterFuzzer {
    private static final ServiceEntry ENTRY = Json.read("""
                    {"Node": {"Node": "n", "Meta": {"a": "b"}}, "Checks": [{"Status": "passing"}],
                     "Service": {"Service": "web", "Tags": ["a"], "TaggedAddresses": {"lan": {}}}}
                    """.getBytes(UTF_8), ServiceEntry.class);

    private FilterFuzzer() {}

    public static void fuzzerInitialize() throws IOException {
        Corpus.add("Service.Port == 80 and not (\"a\" in Service.Tags or Node.Meta[\"a\"] != `b`)");
        Corpus.add("Checks.Status matches \"^p\\\\w+\" or Service.TaggedAddresses is not empty");
        Corpus.add("(?i)(a{2,90}|[^]b-\\x{ff}[:alpha:]]\\Q(\\E\\p{Greek}){9}(?s:.*?)\\101{3,}");
    }

    public static void fuzzerTestOneInput(byte[] input) {
        String text = new String(input, UTF_8);
        try {
            var _ = Filter.of(text, ServiceEntry.class).test(ENTRY);
        } catch (ApiException expected) {
            // The text is not a valid filter. Continue, because it may still be a valid regular expression.
        }
        try {
            Pattern regex = BoundedRegex.compile(text);
            // The program may be several times larger than the estimate, because the estimate
            // omits one instruction for each optional repetition.
            if (regex.programSize() > 4 * BoundedRegex.size(text) + 4) {
                throw new AssertionError("the program has %d instructions, but the estimate is %d"
                        .formatted(regex.programSize(), BoundedRegex.size(text)));
            }
            regex.matcher(text).find();
        } catch (PatternSyntaxException expected) {
            // The expression is invalid or too large.
        }
    }
}
