package registry.common.client;

import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Tells requests of browsers from those of programs. A page can let a name of its own point at any
 * server (DNS rebinding), and its browser then asks for it.
 */
public final class BrowserDetector {
    private BrowserDetector() {}

    /**
     * A page can change {@code User-Agent} and {@code Accept-Language}, but not leave the latter
     * out. Programs that send it, as Node's {@code fetch}, send {@code Sec-Fetch-Mode} too, which a
     * page can't set and browsers leave out where names are not safe.
     *
     * @param headers the value of a header by its name, null when it is absent
     */
    public static boolean sent(UnaryOperator<@Nullable String> headers) {
        String agent = headers.apply("User-Agent");
        return headers.apply("Origin") != null
                || headers.apply("Sec-Fetch-Site") != null
                || headers.apply("Accept-Language") != null
                        && headers.apply("Sec-Fetch-Mode") == null
                || agent != null && agent.startsWith("Mozilla/") && !isPowerShell(agent);
    }

    /** PowerShell's user agent starts like a browser's, but it sends none of the other headers. */
    private static boolean isPowerShell(String userAgent) {
        return userAgent.contains("PowerShell/");
    }
}
