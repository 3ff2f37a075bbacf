package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.util.List;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import registry.agent.CpuTime;
import registry.agent.config.DefinitionValidator;
import registry.agent.config.ServiceDefinitionParser;
import registry.agent.http.route.QueryString;
import registry.agent.http.route.UrlCodec;
import registry.api.ApiException;
import registry.api.CatalogRegistration;
import registry.api.NodeService;
import registry.api.Txn;
import registry.api.compat.RequestBodyDecoder;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.ResolvedToken;
import registry.common.client.Http1Response;
import registry.common.filter.Filter;
import registry.common.hcl.HclParser;
import registry.common.net.GoUrl;
import registry.rpc.ApiResponse;

/** Tests that the parsers for HTTP input and configuration files run in about linear time. */
@Tag("verify")
class ParserComplexityTest {
    private static final List<String> QUERIES = List.of("a&", "a=1&", "&", "=", "+", "%41", "a%3D&", "%", "é");

    private static final List<String> PATHS = List.of("/", "/a", "/..", "/.", "/a/..", "%2F", "%", "é", "/é", ";");

    private static final List<String> HEADERS =
            List.of("gzip;q=0,", ",", ";", "gzip ", ":", ".", "1.", "[", "a.", "127.");

    private static final List<String> URLS =
            List.of("//:", ":", "//u:p@", "/../", "@", "%41", "[", "[:", ":1", "?", "#", "é", "1.");

    private static final List<String> CONFIGURATIONS = List.of(
            "a = 1\n",
            "a {}\n",
            "a { b = [1, 2] }\n",
            "# x\n",
            "/* x */",
            "/*",
            "a = \"${b}\"\n",
            "a = <<X\nb\nX\n",
            "a = <<X\n  ",
            "a ",
            "\"",
            "1",
            " ",
            "\\");

    /** Templates for JSON object fields, which are repeated with a sequence number. */
    private static final List<String> FIELDS = List.of(
            "\"a%d\":1",
            "\"Tags\":[\"a%d\"]", "\"Name\":\"a%d\"", "\"Meta\":{\"a%d\":\"b\"}", "\"Check\":{\"TTL\":\"%ds\"}");

    private static final List<String> ELEMENTS = List.of(
            "\"a%d\"",
            "{\"Name\":\"a%d\",\"TTL\":\"1s\"}",
            "{\"CheckID\":\"a%d\",\"HTTP\":\"http://a/\",\"Interval\":\"1s\"}",
            "{\"KV\":{\"Verb\":\"get\",\"Key\":\"a%d\"}}",
            "%d",
            "null");

    private static final List<String> CHECKS =
            List.of("{\"id\":\"a%d\",\"name\":\"a\",\"ttl\":\"1s\",\"check\":{\"ttl\":\"1s\"}}");

    private static final String POLICY = "key \"a\" {policy = \"read\"}\n";
    private static final List<String> FILTERS = List.of("Port==1 or ", "(", "not ", "\"", "a.", "1");

    private static final HttpAccessRules ACCESS_RULES = new HttpAccessRules(TestApi.config("{}"));

    @FunctionalInterface
    interface Reader {
        void read(String text) throws Exception;
    }

    /**
     * A test case for one parser. The {@code text} function builds the parser's input by repeating a pattern a given
     * number of times.
     */
    record Case(String name, int times, IntFunction<String> text, Reader reader) {
        static Stream<Case> of(String name, int times, List<String> units, Reader reader) {
            return units.stream().map(unit -> new Case(name + " " + unit, times, unit::repeat, reader));
        }

        static Stream<Case> ofJson(String form, List<String> units, Reader reader) {
            return units.stream()
                    .map(unit -> new Case(
                            form.formatted(unit), 1_000, times -> form.formatted(numbered(unit, times)), reader));
        }

        private static String numbered(String unit, int times) {
            return IntStream.range(0, times).mapToObj(unit::formatted).collect(Collectors.joining(","));
        }

        @Override
        public String toString() {
            return name.replaceAll("\\p{Cntrl}", " ");
        }
    }

    static Stream<Case> cases() {
        return Stream.of(
                        Case.of("query", 20_000, QUERIES, ParserComplexityTest::query),
                        Case.of("path", 10_000, PATHS, ParserComplexityTest::path),
                        Case.of("header", 10_000, HEADERS, ParserComplexityTest::header),
                        Case.of("answer", 10_000, HEADERS, ParserComplexityTest::response),
                        Case.of("URL", 10_000, URLS, text -> url("http:" + text)),
                        Case.of("host", 10_000, URLS, text -> url("http://a" + text)),
                        Case.of("HCL", 4_000, CONFIGURATIONS, HclParser::parse),
                        Case.of("policy", 2_000, List.of(POLICY), ParserComplexityTest::policy),
                        Case.of("filter", 500, FILTERS, ParserComplexityTest::filter),
                        Case.ofJson("{%s}", FIELDS, ParserComplexityTest::service),
                        Case.ofJson("{\"Name\":\"a\",\"Tags\":[%s]}", ELEMENTS, ParserComplexityTest::service),
                        Case.ofJson("{\"Name\":\"a\",\"Checks\":[%s]}", ELEMENTS, ParserComplexityTest::service),
                        Case.ofJson("{\"Node\":\"a\",\"Checks\":[%s]}", ELEMENTS, ParserComplexityTest::registration),
                        Case.ofJson("[%s]", ELEMENTS, ParserComplexityTest::transaction),
                        Case.ofJson("{\"checks\":[%s]}", CHECKS, TestApi::config),
                        Case.ofJson("{\"services\":[%s]}", CHECKS, TestApi::config))
                .flatMap(all -> all);
    }

    private static void query(String text) {
        QueryString query = QueryString.parse(text);
        if (query != null) {
            query.first("index");
            query.encoded();
        }
    }

    private static void path(String text) {
        String path = UrlCodec.decodePath(text);
        if (path != null) {
            UrlCodec.isPrintable(path);
            UrlCodec.clean(path);
        }
    }

    private static void header(String text) {
        ApiResponse.isAccepted(text, "gzip");
        ACCESS_RULES.hostError(InetAddress.getLoopbackAddress(), name -> text);
        ACCESS_RULES.isCrossSite(name -> text);
    }

    private static void response(String text) throws IOException {
        var in = new ByteArrayInputStream(("HTTP/1.1 200 OK\r\n" + text + "\r\n\r\n").getBytes(UTF_8));
        Http1Response.read(in).body().readAllBytes();
    }

    private static void url(String text) {
        GoUrl.withoutPassword(text);
        GoUrl.parse(text).host();
    }

    private static void filter(String text) {
        Filter.of(text + "Port==1", NodeService.class);
    }

    private static void registration(String text) {
        RequestBodyDecoder.read(text.getBytes(UTF_8), body -> body.record(CatalogRegistration.class));
    }

    private static void transaction(String text) {
        RequestBodyDecoder.readList(text.getBytes(UTF_8), Txn.Op.class, _ -> {});
    }

    private static void policy(String text) {
        new ResolvedToken("a", List.of(text), DefaultPolicy.DENY, "").rules();
    }

    private static void service(String text) {
        DefinitionValidator.validateService(
                RequestBodyDecoder.read(text.getBytes(UTF_8), ServiceDefinitionParser::service));
    }

    @ParameterizedTest
    @MethodSource("cases")
    void parsesInLinearTime(Case testCase) {
        CpuTime.assertGrowsWithInput(testCase.times, times -> {
            String text = testCase.text.apply(times);
            return () -> read(testCase.reader, text);
        });
    }

    private static void read(Reader reader, String text) {
        try {
            reader.read(text);
        } catch (ApiException | IOException | IllegalArgumentException | HclParser.SyntaxException e) {
            // Most of the inputs are invalid. Only the parsing time matters.
            assertThat(e).isNotNull();
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }
}
