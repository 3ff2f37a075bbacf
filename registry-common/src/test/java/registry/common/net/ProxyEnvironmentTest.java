package registry.common.net;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests that the proxy variables are interpreted as Go interprets them. */
class ProxyEnvironmentTest {
    private static boolean isDirect(String noProxy, String url) {
        return ProxyEnvironment.of(Map.of(
                                "http_proxy", "proxy:3128", "HTTPS_PROXY", "http://proxy:3128", "no_proxy", noProxy))
                        .proxyFor(GoUrl.parse(url))
                == null;
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "''|http://localhost/",
                "''|http://127.0.0.2:81/",
                "''|https://[::1]/",
                "*|http://a.example/",
                "b.example, A.example|http://a.EXAMPLE/",
                "example|http://a.example/",
                ".example|http://a.example/",
                "*.example|http://a.example/",
                "a.example:81|http://a.example:81/",
                "a.example:443|https://a.example/",
                "10.0.0.0/8|http://10.1.2.3/",
                "fd00::/8|http://[fd00::1]/",
                "10.1.2.3|http://10.1.2.3/",
                "10.1.2.3:80|http://10.1.2.3/",
                "fd00::1|http://[fd00::1]/",
                "[fd00::1]:80|http://[fd00::1]/"
            })
    void bypassesProxyForLoopbackAndNoProxyMatches(String noProxy, String url) {
        assertThat(isDirect(noProxy, url)).isTrue();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "''|http://a.example/",
                "''|https://10.0.0.1/",
                ".a.example|http://a.example/",
                "*.a.example|http://a.example/",
                "a.example|http://aa.example/",
                "a.example:81|http://a.example/",
                "10.0.0.0/8|http://a.example/",
                "10.0.0.0/99, a b, :80|http://10.0.0.1/"
            })
    void usesProxyWhenNoProxyDoesNotMatch(String noProxy, String url) {
        assertThat(isDirect(noProxy, url)).isFalse();
    }

    @Test
    void prefersUppercaseVariableAndUsesNoProxyWhenUnset() {
        var proxies = ProxyEnvironment.of(Map.of("HTTP_PROXY", "http://one:1", "http_proxy", "http://two"));
        assertThat(proxies.proxyFor(GoUrl.parse("http://a")).authority()).isEqualTo("one:1");
        assertThat(proxies.proxyFor(GoUrl.parse("https://a"))).isNull();
    }
}
