package registry.common.client;

import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Distinguishes browser requests from those of other clients, to defend against DNS rebinding. In that attack, a web
 * page points its own host name at an agent and then sends requests through the browser.
 */
public final class BrowserDetector {
    private BrowserDetector() {}

    /**
     * Returns whether the headers come from a browser. A request counts as a browser request in any of these cases:
     *
     * <ul>
     *   <li>It has an {@code Origin} or {@code Sec-Fetch-Site} header.
     *   <li>Its {@code User-Agent} starts with {@code Mozilla/} and is not that of PowerShell. This test alone is not
     *       enough, because a web page can change the header.
     *   <li>It has {@code Accept-Language} but no {@code Sec-Fetch-Mode}. Browsers send this combination to insecure
     *       origins, and a web page cannot add {@code Sec-Fetch-Mode}. The {@code fetch} function of Node.js sends both
     *       headers, so it does not count as a browser.
     * </ul>
     *
     * @param headers returns the value of a header, or null if the header is missing
     */
    public static boolean isBrowser(UnaryOperator<@Nullable String> headers) {
        String userAgent = headers.apply("User-Agent");
        return headers.apply("Origin") != null
                || headers.apply("Sec-Fetch-Site") != null
                || (headers.apply("Accept-Language") != null && headers.apply("Sec-Fetch-Mode") == null)
                || (userAgent != null && userAgent.startsWith("Mozilla/") && !isPowerShell(userAgent));
    }

    /**
     * Returns whether the client is PowerShell, whose user agent starts with {@code Mozilla/} although it is not a
     * browser.
     */
    private static boolean isPowerShell(String userAgent) {
        return userAgent.contains("PowerShell/");
    }
}
