package registry.common.net;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class GoUrlTest {
    @ParameterizedTest
    @CsvSource(
            delimiter = ' ',
            value = {
                "http://web web 80 /",
                "https://web:/x web 443 /x",
                "http://[127.0.0.1]:9998/health 127.0.0.1 9998 /health",
                "http://[fe80::1%25eth0]:80/ fe80::1%eth0 80 /",
                "http://:8500/v1?a=b#c '' 8500 /v1?a=b",
                "http://u:p@web:81?q web 81 /?q",
                "http://web/a%2Fb/(c)[d] web 80 /a%2Fb/(c)[d]",
                "http://web/%7Ba%7D/{b}|é web 80 /%7Ba%7D/%7Bb%7D%7C%C3%A9",
                "http://web?x={a}|%zz web 80 /?x={a}|%zz",
                "http://bücher/ xn--bcher-kva 80 /"
            })
    void parsesHostPortAndTarget(String text, String host, int port, String target) {
        GoUrl url = GoUrl.parse(text);
        assertThat(url.host()).isEqualTo(host);
        assertThat(url.port()).isEqualTo(port);
        assertThat(url.target()).isEqualTo(target);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                ":8500|missing scheme, such as http://",
                "127.0.0.1:8500|missing scheme, such as http://",
                "http://[::1/|invalid host or port",
                "http://web:x/|invalid host or port",
                "http://[::1]x/|invalid host or port",
                "http://a b/|invalid host or port",
                "http://web/%z|invalid URL escape \"%z\""
            })
    void rejectsInvalidUrls(String text, String expectedError) {
        assertThatThrownBy(() -> GoUrl.parse(text)).hasMessage("parse \"" + text + "\": " + expectedError);
    }

    /** Most of these cases are examples from RFC 3986, section 5.4. */
    @ParameterizedTest
    @CsvSource(
            delimiter = ' ',
            value = {
                "g http://a/b/c/g",
                "./g http://a/b/c/g",
                "g/ http://a/b/c/g/",
                "/g http://a/g",
                "//g http://g",
                "?y http://a/b/c/d;p?y",
                "g?y http://a/b/c/g?y",
                "'' http://a/b/c/d;p?q",
                ". http://a/b/c/",
                ".. http://a/b/",
                "../g http://a/b/g",
                "../../.. http://a/",
                "../../../g http://a/g",
                "//g/x/../y http://g/y",
                "https://b/x/./../y https://b/y",
                "https://b/x https://b/x"
            })
    void resolvesRedirectLocations(String location, String expected) {
        GoUrl url = GoUrl.parse("http://a/b/c/d;p?q").resolve(location);
        String query = url.query() == null ? "" : "?" + url.query();
        assertThat(url.scheme() + "://" + url.authority() + url.path() + query).isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = ' ',
            value = {
                "http://u:p@web/a?b=c@d http://u:***@web/a?b=c@d",
                "http://u@v:p@web/ http://u@v:***@web/",
                "http://u:p/w@web/ http://u:***@web/",
                "u:p@web u:***@web",
                "http://u@web:80/a:b@c http://u@web:80/a:b@c",
                "http://web/a:b@c http://web/a:b@c"
            })
    void redactsPasswords(String url, String redacted) {
        assertThat(GoUrl.withoutPassword(url)).isEqualTo(redacted);
    }

    @Test
    void convertsToUriThatJdkClientsAccept() {
        assertThat(GoUrl.parse("http://u:p@[127.0.0.1]:81/{a}?b={c}&d=%7B").toUri())
                .hasToString("http://127.0.0.1:81/%7Ba%7D");
        assertThat(GoUrl.parse("http://:81").toUri()).hasToString("http://localhost:81");
        assertThat(GoUrl.parse("http://[::1]/").toUri()).hasToString("http://[::1]/");
        assertThat(GoUrl.parse("http://u:p%40@web/").authorization()).isEqualTo("Basic dTpwQA==");
    }
}
