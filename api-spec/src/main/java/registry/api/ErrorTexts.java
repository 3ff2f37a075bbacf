package registry.api;

/**
 * Texts by which clients recognize errors. The HTTP API has no error codes, so these texts are part
 * of the API and match those of Consul 1.9.8.
 */
public final class ErrorTexts {
    public static final String NO_LEADER = "No cluster leader";

    /** The whole message for an unknown token, and the prefix for some other missing objects. */
    public static final String ACL_NOT_FOUND = "ACL not found";

    /** A part of each message that rejects an ACL bootstrap because of an earlier one. */
    public static final String ACL_RESET_INDEX = "reset index";

    private ErrorTexts() {}
}
