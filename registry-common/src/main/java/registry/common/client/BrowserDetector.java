package registry.common.client;

import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Distinguishes browser requests from those of other clients, to defend against DNS rebinding. In
 * that attack, a web page points its own host name at an agent and then sends requests through the
 * browser.
 */
public final class BrowserDetector {
    private BrowserDetector() {}

    /**
     * Returns whether the headers come from a browser.
     *
     * <p>{@code User-Agent} alone is not reliable, because a web page can change it. Browsers
     * always send {@code Accept-Language}, but so do some other clients, such as Node's {@code
     * fetch}. Those clients are recognized by {@code Sec-Fetch-Mode}. Browsers omit that header for
     * insecure origins, and a web page cannot set it.
     *
     * @param headers returns the value of a header, or null if the header is missing
     */
    public static boolean isBrowser(UnaryOperator<@Nullable String> headers) {
        String userAgent = headers.apply("User-Agent");
        return headers.apply("Origin") != null
                || headers.apply("Sec-Fetch-Site") != null
                || headers.apply("Accept-Language") != null
                        && headers.apply("Sec-Fetch-Mode") == null
                || userAgent != null
                        && userAgent.startsWith("Mozilla/")
                        && !isPowerShell(userAgent);
    }

    /**
     * Returns whether the client is PowerShell, whose user agent starts with {@code Mozilla/}
     * although it is not a browser.
     */
    private static boolean isPowerShell(String userAgent) {
        return userAgent.contains("PowerShell/");
    }
}
