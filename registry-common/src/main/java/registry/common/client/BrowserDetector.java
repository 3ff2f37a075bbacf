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
     * Returns whether the headers come from a browser. A page can change {@code User-Agent} and
     * {@code Accept-Language}, but cannot omit the latter. Other clients that send {@code
     * Accept-Language}, such as Node's {@code fetch}, also send {@code Sec-Fetch-Mode}. A page
     * cannot set that header, and browsers omit it for insecure origins.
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

    /** PowerShell's user agent starts like a browser's, but it sends none of the other headers. */
    private static boolean isPowerShell(String userAgent) {
        return userAgent.contains("PowerShell/");
    }
}
