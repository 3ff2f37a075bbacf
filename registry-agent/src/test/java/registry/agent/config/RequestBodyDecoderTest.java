package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.check.CheckDefinition;
import registry.api.ApiException;
import registry.api.CatalogRegistration;
import registry.api.Txn;
import registry.api.Weights;
import registry.api.compat.RequestBodyDecoder;

/**
 * Tests that request bodies are decoded with the semantics of Go's JSON decoder, and that invalid bodies are rejected
 * with a useful message.
 */
class RequestBodyDecoderTest {
    private static void assertRejected(ThrowingCallable read, String text) {
        var error = catchThrowableOfType(ApiException.class, read);
        assertThat(error.kind()).isEqualTo(ApiException.Kind.BAD_REQUEST);
        assertThat(error.text()).isEqualTo("Request decode failed: " + text);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "``|EOF",
                "` \n`|EOF",
                "{|unexpected EOF",
                "{\"Name\":|unexpected EOF",
                "{\"Name\":\"x|unexpected EOF",
                "{bad|Unexpected character ('b' (code 98)): was expecting double-quote to start property name",
                "bad|Unrecognized token 'bad': was expecting (JSON String, Number, Array, Object or token 'null', 'true' or 'false')",
                "[]|body: expected an object, not []",
                "\"x\"|body: expected an object, not \"x\"",
                "{\"Name\":\"x\",\"Unknown\":1}|json: unknown field \"Unknown\"",
                "{\"Name\":\"x\",\"Namespace\":\"f\"}|Namespace is set to \"f\", but this field is not supported; remove the field",
                "{\"Port\":\"80\"}|Port: expected an integer, not \"80\"",
                "{\"Port\":1.5}|Port: expected an integer, not 1.5",
                "{\"Port\":99999999999}|Port: expected an integer, not 99999999999",
                "{\"Name\":7}|Name: expected a string, not 7",
                "{\"Tags\":\"a\"}|Tags: expected a list, not \"a\"",
                "{\"Check\":{\"TTL\":\"abc\"}}|time: invalid duration \"abc\", expected a number with a unit as in \"10s\" or \"1m30s\"",
                "{\"Check\":{\"TTL\":\"10\"}}|time: missing unit in duration \"10\", expected a number with a unit as in \"10s\" or \"1m30s\"",
                "{\"Check\":{\"TTL\":true}}|Check.TTL: expected a duration, not true",
                "{\"Check\":{\"TTL\":1e300}}|time: Check.TTL is too long",
                "{\"Check\":{\"Script\":\"true\"}}|json: unknown field \"Script\"",
                "{\"Check\":[]}|Check: expected an object, not []"
            })
    void rejectsInvalidServiceBody(String json, String text) {
        assertRejected(() -> service(bytes(json)), text);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "``|EOF",
                "{}|body: expected a list, not {}",
                "[1]|body: expected an object, not 1",
                "[{\"Kv2\":{}}]|json: unknown field \"Kv2\"",
                "[{\"KV\":{\"Value\":\"!!\"}}]|KV.Value is not valid base64: Illegal base64 character 21",
                "[{\"KV\":{\"Value\":\"dg\"}}]|KV.Value is not valid base64: missing padding",
                "[{\"KV\":{\"Value\":[256]}}]|KV.Value: expected an integer from 0 to 255, not 256",
                "[{\"KV\":{\"Value\":[-1]}}]|KV.Value: expected an integer from 0 to 255, not -1",
                "[{\"KV\":{\"Value\":[1.5]}}]|KV.Value: expected an integer from 0 to 255, not 1.5",
                "[{\"KV\":{\"Flags\":-1}}]|KV.Flags: expected a non-negative integer, not -1",
                "[{\"KV\":{\"Index\":18446744073709551616}}]|KV.Index: expected a non-negative integer, not 18446744073709551616"
            })
    void rejectsInvalidTransactionBody(String json, String text) {
        assertRejected(() -> txn(bytes(json)), text);
    }

    @Test
    void decodesListOfNumbersAsBytes() {
        var ops = txn(bytes("[{\"KV\":{\"Verb\":\"set\",\"Key\":\"k\",\"Value\":[104,0,255,null]}}]"));
        assertThat(ops.getFirst().kv().value()).containsExactly(104, 0, -1, 0);
    }

    /** Some clients send null for map entries that have no value. */
    @Test
    void decodesNullInMapsAndListsAsEmptyString() {
        var service = service(bytes("{\"Name\":\"x\",\"Meta\":{\"a\":null},\"Tags\":[null]}"));
        assertThat(service.meta()).containsEntry("a", "");
        assertThat(service.tags()).containsExactly("");
        var registration = RequestBodyDecoder.read(
                bytes("{\"Node\":\"n\",\"NodeMeta\":{\"a\":null}}"), body -> body.record(CatalogRegistration.class));
        assertThat(registration.nodeMeta()).containsEntry("a", "");
    }

    @Test
    void decodesTransactionOperationsFromConsulClients() {
        var ops = txn(bytes("""
                                [null, {"KV":{"Verb":"set","Key":"k","Value":"YQ==","Flags":18446744073709551615}},
                                 {"Service":{"Verb":"get","Node":"n","Service":{"ID":"s","ContentHash":"","Datacenter":""}}},
                                 {"Check":{"Verb":"get"}}, {"Node":null}]\
                                """));
        assertThat(ops).hasSize(5);
        assertThat(ops.get(1).kv().value()).containsExactly('a');
        assertThat(ops.get(1).kv().flags()).isEqualTo(-1);
        assertThat(ops.get(2).service().service().id()).isEqualTo("s");
        assertThat(ops.get(3).check().check().checkId()).isEmpty();
        var check = txn(bytes("""
                                [{"Check":{"Verb":"set","Check":{"Definition":{"IntervalDuration":"2s"}}}}]\
                                """)).getFirst().check().check();
        assertThat(check.definition().interval()).isEqualTo(Duration.ofSeconds(2));
    }

    /**
     * The length limit on check IDs must also apply to checks within a service definition. A check with an overlong ID
     * could not be deregistered, because the URL would be too long.
     */
    @Test
    void rejectsOverlongCheckIdInServiceDefinition() {
        String json = "{\"Name\":\"x\",\"Check\":{\"CheckID\":\"%s\",\"TTL\":\"10s\"}}".formatted("c".repeat(256));
        assertThat(DefinitionValidator.validateService(service(bytes(json))))
                .contains("Invalid check: Check name and ID are limited to 255 characters");
    }

    @Test
    void rejectsDeepNesting() {
        String deep = "{\"Meta\":" + "{\"a\":".repeat(70) + "1" + "}".repeat(70) + "}";
        var error = catchThrowableOfType(ApiException.class, () -> service(bytes(deep)));
        assertThat(error.text()).contains("exceeds the maximum allowed (64");
    }

    @Test
    void acceptsFieldNamesInAnyCaseAndAliases() {
        var service = service(bytes("""
                                {"NAME": "web", "enable_tag_override": true, "tags": null, "meta": null,
                                 "tagged_addresses": {"lan": {"address": "10.0.0.9", "port": 1}},
                                 "weights": {"warning": 3},
                                 "Checks": [{"CheckID": "c", "script_args": ["true"], "interval": 10000000000,
                                             "tls_skip_verify": true, "deregister_critical_service_after": "90m"}]}
                                trailing text is not read
                                """));
        assertThat(service.id()).isEqualTo("web");
        assertThat(service.enableTagOverride()).isTrue();
        assertThat(service.tags()).isEmpty();
        assertThat(service.taggedAddresses().get("lan").address()).isEqualTo("10.0.0.9");
        assertThat(service.weights()).isEqualTo(new Weights(0, 3));
        var check = service.checks().getFirst();
        assertThat(check.id()).isEqualTo("c");
        assertThat(check.args()).containsExactly("true");
        assertThat(check.interval()).isEqualTo(Duration.ofSeconds(10));
        assertThat(check.tlsSkipVerify()).isTrue();
        assertThat(check.deregisterCriticalServiceAfter()).isEqualTo(Duration.ofMinutes(90));
    }

    @Test
    void acceptsIdOrCheckIdField() {
        assertThat(check(bytes("{\"ID\":\"i\",\"Name\":\"n\"}")).id()).isEqualTo("i");
        assertThat(check(bytes("{\"CheckID\":\"i\",\"Name\":\"n\"}")).id()).isEqualTo("i");
    }

    @Test
    void acceptsCatalogResponseAsRegistration() {
        var registration = registration(bytes("""
                                {"Node": "n", "Address": "10.0.0.1", "Service": {"ID": "s", "Service": "s",
                                  "Proxy": {"MeshGateway": {}, "Expose": {}}, "Connect": {}, "CreateIndex": 5, "ModifyIndex": 6},
                                 "Checks": [{"CheckID": "one", "Definition": {"Interval": "5s", "IntervalDuration": "9s", "New": 1}}]}
                                """));
        assertThat(registration.service().id()).isEqualTo("s");
        assertThat(registration.service().weights()).isEqualTo(Weights.DEFAULT);
        // The Go client sends zero weights when the application has not set any.
        var unset = "{\"Node\":\"n\",\"Service\":{\"Weights\":{\"Passing\":0,\"Warning\":0}}}";
        assertThat(registration(bytes(unset)).service().weights()).isEqualTo(Weights.DEFAULT);
        assertThat(registration.checks().getLast().definition().interval()).isEqualTo(Duration.ofSeconds(5));
    }

    /**
     * Decoding a body with a huge list or map must stay cheap, so that a few requests cannot keep all CPUs busy. The
     * test measures allocated memory instead of time, so that it is reliable on a busy host.
     */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "{\"Name\":\"a\",\"Checks\":[%s]}|{\"TTL\":\"9s\"}",
                "{\"Name\":\"a\",\"Checks\":[%s]}|{}",
                "{\"Name\":\"a\",\"Tags\":[%s]}|\"\"",
                "{\"Name\":\"a\",\"Check\":{\"Header\":{\"a\":[%s]}}}|\"\"",
                "{\"Name\":\"a\",\"Check\":{\"Header\":{%s}}}|\"%d\":[]",
                "{\"Name\":\"a\",\"Meta\":{%s}}|\"%d\":\"\"",
                "{\"Name\":\"a\",\"TaggedAddresses\":{%s}}|\"%d\":{}",
                "{\"Name\":\"a\",\"Proxy\":{\"a\":[%s]}}|[[[[[[[[]]]]]]]]",
                "{%s}|\"%d\":0",
                "{%s}|\"Check\":{}"
            })
    @Tag("verify")
    void boundsAllocationForLargeServiceBody(String template, String element) {
        assertBoundedAllocation(template, element, RequestBodyDecoderTest::service);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "{\"Node\":\"a\",\"Checks\":[%s]}|{}",
                "{\"Node\":\"a\",\"Checks\":[%s]}|{\"Definition\":{}}",
                "{\"Node\":\"a\",\"Service\":{\"Tags\":[%s]}}|\"\""
            })
    void boundsAllocationForLargeCatalogBody(String template, String element) {
        assertBoundedAllocation(template, element, RequestBodyDecoderTest::registration);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {"[%s]|{}", "[%s]|{\"KV\":{}}", "[%s]|{\"Check\":{\"Check\":{}}}", "[%s]|null"})
    void boundsAllocationForLargeTransactionBody(String template, String element) {
        assertBoundedAllocation(template, element, RequestBodyDecoderTest::txn);
    }

    private static void assertBoundedAllocation(String template, String element, Consumer<byte[]> reader) {
        int elementCount = (1 << 20) / (element.length() + 1);
        byte[] json = bytes(template.formatted(
                IntStream.range(0, elementCount).mapToObj(element::formatted).collect(Collectors.joining(","))));
        var threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
        long before = threads.getCurrentThreadAllocatedBytes();
        try {
            reader.accept(json);
        } catch (ApiException e) {
            assertThat(e.kind()).isEqualTo(ApiException.Kind.BAD_REQUEST);
        }
        long allocated = threads.getCurrentThreadAllocatedBytes() - before;
        assertThat(allocated >> 20).as("MB allocated for a body of 1 MB").isLessThan(16);
    }

    /** UTF-8 would encode a lone surrogate as "?", so that two IDs would share a stored key. */
    @ParameterizedTest
    @CsvSource({"a\\ud800, a\uFFFD", "\\udc00\\ud800, \uFFFD\uFFFD", "\\ud83d\\ude00?, \ud83d\ude00?"})
    void replacesLoneSurrogatesInRequestsAndFiles(String sent, String expected) {
        String template = """
                {"ID": "$", "Name": "$", "Tags": ["$"], "Meta": {"k": "$"},
                 "Proxy": {"Config": {"k": ["$"]}}, "Checks": [{"CheckID": "$", "TTL": "1h"}]}
                """;
        byte[] json = bytes(template.replace("$", sent));
        byte[] replaced = bytes(template.replace("$", expected));

        assertThat(service(json).id()).isEqualTo(expected);
        assertThat(service(json)).isEqualTo(service(replaced));
        assertThat(SourceReader.parse("file", json)).isEqualTo(SourceReader.parse("file", replaced));
    }

    private static ServiceDefinition service(byte[] json) {
        return RequestBodyDecoder.read(json, ServiceDefinitionParser::service);
    }

    private static CheckDefinition check(byte[] json) {
        return RequestBodyDecoder.read(json, body -> body.record(CheckDefinition.class));
    }

    private static CatalogRegistration registration(byte[] json) {
        return RequestBodyDecoder.read(json, body -> body.record(CatalogRegistration.class));
    }

    private static List<Txn.Op> txn(byte[] json) {
        return RequestBodyDecoder.readList(json, Txn.Op.class, _ -> {});
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}
