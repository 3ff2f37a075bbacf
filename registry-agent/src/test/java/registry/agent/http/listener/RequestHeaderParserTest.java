package registry.agent.http.listener;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.eclipse.jetty.http.HttpCompliance;
import org.eclipse.jetty.http.HttpParser.RequestHandler;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.CpuTime;

class RequestHeaderParserTest {
    private static final byte[] REQUEST = "GET / HTTP/1.1\r\nHost: a\r\nAccept: text/x\r\nUser-Agent: test\r\n\r\n"
            .getBytes(StandardCharsets.US_ASCII);

    private final RequestHandler handler = (RequestHandler) Proxy.newProxyInstance(
            RequestHandler.class.getClassLoader(),
            new Class<?>[] {RequestHandler.class},
            (proxy, method, arguments) -> method.getReturnType() == boolean.class ? false : null);

    /** Jetty's header cache takes 100 KB per connection, which is too much with thousands of persistent connections. */
    @Test
    void doesNotCacheHeaderFields() throws Exception {
        var parser = new RequestHeaderParser(handler, 8_192, HttpCompliance.RFC9110, _ -> {});
        for (int i = 0; i < 3; i++) {
            parser.parseNext(ByteBuffer.wrap(REQUEST));
            parser.parseNext(ByteBuffer.allocate(0));
            assertThat(parser.getFieldCache().size()).isZero();
            parser.reset();
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"a:b\r\n", "Cookie: a=b\r\n", "a: \r\n", "a:\n", " ", ":"})
    void parsesHeadersInLinearTime(String part) {
        CpuTime.assertGrowsWithInput(30_000, times -> {
            String headers = "GET / HTTP/1.1\r\nHost: a\r\nb: " + part.repeat(times);
            var bytes = ByteBuffer.wrap(headers.getBytes(StandardCharsets.US_ASCII));
            return () -> {
                var parser = new RequestHeaderParser(handler, 4 << 20, HttpCompliance.RFC9110, _ -> {});
                parser.parseNext(bytes.rewind());
            };
        });
    }
}
