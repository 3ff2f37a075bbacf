package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.Base64;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** Tests how the agent serves the web UI. The integration tests run the UI in a browser. */
class UiPageTest {
    private static final String UI_ENABLED = "{\"ui_config\": {\"enabled\": true}}";

    @Test
    void servesOneDocumentWhosePolicyAllowsItsOwnScriptAndStyles() throws Exception {
        try (var api = TestApi.start(UI_ENABLED)) {
            Wire.Response page = api.send("GET", "/ui/");
            String text = page.text();
            String policy = page.header("Content-Security-Policy");
            for (String tag : new String[] {"style", "script type=\"module\""}) {
                String name = tag.split(" ")[0];
                Matcher content =
                        Pattern.compile("(?s)<" + tag + ">(.*?)</" + name + ">").matcher(text);
                assertThat(content.find()).as(tag).isTrue();
                byte[] bytes = content.group(1).getBytes(StandardCharsets.UTF_8);
                byte[] digest = MessageDigest.getInstance("SHA-256").digest(bytes);
                assertThat(policy)
                        .contains("%s-src 'sha256-%s'"
                                .formatted(name, Base64.getEncoder().encodeToString(digest)));
            }
            assertThat(text).doesNotContainPattern("(?m)^(import|export)\\b").doesNotContain("<!--");
        }
    }

    @Test
    void supportsConditionalRequestsAndRedirectsConsulUrls() throws IOException {
        try (var api = TestApi.start(UI_ENABLED)) {
            String etag = api.send("GET", "/ui/").header("ETag");
            assertThat(api.send("GET", "/ui/", "If-None-Match: " + etag).status())
                    .isEqualTo(304);
            assertThat(api.send("GET", "/ui/dc1/services/web").header("Location"))
                    .isEqualTo("./../../#/services/web");
            assertThat(api.send("GET", "/ui/dc2/kv/name/edit").header("Location"))
                    .isEqualTo("./../../../?dc=dc2#/key/name");
            assertThat(api.send("GET", "/ui/dc1").header("Location")).isEqualTo("./#/");
            assertThat(api.send("GET", "/ui/services").header("Location")).isEqualTo("./#/services");
            assertThat(api.send("GET", "/ui/services/web").header("Location")).isEqualTo("./../#/services/web");
            assertThat(api.send("GET", "/ui/dc2/").header("Location")).isEqualTo("./../#/dc2/");
            assertThat(api.send("GET", "/ui/dc1/kv/app/create").header("Location"))
                    .isEqualTo("./../../../#/kv/app/");
            assertThat(api.send("GET", "/").header("Location")).isEqualTo("ui/");
            // Uptime monitors send HEAD requests.
            assertThat(api.send("HEAD", "/").status()).isEqualTo(301);
            assertThat(api.send("HEAD", "/ui/").status()).isEqualTo(200);
        }
    }

    @Test
    void explainsHowToEnableDisabledUi() throws IOException {
        try (var api = TestApi.start()) {
            assertThat(api.send("GET", "/ui/").status()).isEqualTo(404);
            assertThat(api.send("GET", "/ui/").text()).contains("ui_config { enabled = true }");
        }
    }
}
