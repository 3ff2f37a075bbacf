package registry.api.compat;

import java.util.Base64;

/** Decodes Base64 as Go's {@code base64.StdEncoding} does. */
public final class GoBase64 {
    private GoBase64() {}

    /**
     * Decodes padded Base64, which may be wrapped into lines.
     *
     * @throws IllegalArgumentException if the text has any other character or lacks its padding
     */
    public static byte[] decode(String encoded) {
        String text = encoded.replace("\r", "").replace("\n", "");
        byte[] bytes = Base64.getDecoder().decode(text);
        if (text.length() % 4 != 0) {
            throw new IllegalArgumentException("missing padding");
        }
        return bytes;
    }
}
