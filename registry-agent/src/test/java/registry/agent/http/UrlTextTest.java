package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.http.route.QueryString;
import registry.agent.http.route.UrlCodec;
import registry.common.net.PercentEncoding;

/** Tests that paths and query parameters are decoded and encoded as in Go. */
class UrlTextTest {
    @ParameterizedTest
    @CsvSource({
        "/,/",
        "//,/",
        "/a//b,/a/b",
        "/a/./b,/a/b",
        "/a/../b,/b",
        "/../../a,/a",
        "/a/b/..,/a",
        "/a/b/../,/a/",
        "/a/.,/a",
        "/a/,/a/",
        "/a/.../b,/a/.../b",
        "/a/.b/..c,/a/.b/..c"
    })
    void cleansPaths(String path, String clean) {
        assertThat(UrlCodec.clean(path)).isEqualTo(clean);
        assertThat(UrlCodec.isClean(path)).isEqualTo(path.equals(clean));
    }

    @Test
    void cleaningIsIdempotent() {
        long seed = Long.getLong("registry.seed", 1);
        System.out.println("seed " + seed);
        var random = new Random(seed);
        for (int n = 0; n < 10_000; n++) {
            var path = new StringBuilder("/");
            for (int c = random.nextInt(10); c > 0; c--) {
                path.append("./a".charAt(random.nextInt(3)));
            }
            String clean = UrlCodec.clean(path.toString());
            assertThat(UrlCodec.isClean(clean)).as(clean).isTrue();
            assertThat(UrlCodec.clean(clean)).isEqualTo(clean);
            assertThat(UrlCodec.isClean(path.toString())).as(path.toString()).isEqualTo(clean.contentEquals(path));
        }
    }

    @Test
    void encodesAndDecodesLikeGo() {
        assertThat(PercentEncoding.path("/a b/ü?=&;%")).isEqualTo("/a%20b/%C3%BC%3F=&;%25");
        assertThat(PercentEncoding.query("a b/ü=&-_.~")).isEqualTo("a+b%2F%C3%BC%3D%26-_.~");
        assertThat(UrlCodec.decodeQuery("a+b%20%2Bc")).isEqualTo("a b +c");
        assertThat(UrlCodec.decodePath("/a+b%20")).isEqualTo("/a+b ");
        assertThat(UrlCodec.decodePath("/%e")).isNull();
        assertThat(UrlCodec.decodePath("/%C3")).isNull();
    }

    @Test
    void parsesRepeatedAndEmptyParameters() {
        var query = QueryString.parse("b=2&a=1&&b=3&flag&e=");
        assertThat(query.all("b")).containsExactly("2", "3");
        assertThat(query.first("a")).isEqualTo("1");
        assertThat(query.has("flag")).isTrue();
        assertThat(query.first("flag")).isEmpty();
        assertThat(query.has("c")).isFalse();
        assertThat(query.encoded()).isEqualTo("?a=1&b=2&b=3&e=&flag=");
        assertThat(query.without("b", "e").encoded()).isEqualTo("?a=1&flag=");
        assertThat(QueryString.parse("a=%z")).isNull();
    }
}
