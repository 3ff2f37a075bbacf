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
     * <p>A web page can change {@code User-Agent}, so that header is not sufficient. Browsers
     * always send {@code Accept-Language}, but so do some other clients, such as Node's {@code
     * fetch}. Those clients also send {@code Sec-Fetch-Mode}, which browsers omit for insecure
     * origins and which a page cannot set.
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
