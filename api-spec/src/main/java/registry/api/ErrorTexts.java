package registry.api;

/**
 * Texts by which clients recognize errors. The HTTP API has no error codes, so these texts are part of the API and
 * match those of Consul 1.9.8.
 */
public final class ErrorTexts {
    public static final String NO_LEADER = "No cluster leader";

    /** The whole message for an unknown token, and the prefix for some other missing objects. */
    public static final String ACL_NOT_FOUND = "ACL not found";

    /** A part of each message that rejects an ACL bootstrap because of an earlier one. */
    public static final String ACL_RESET_INDEX = "reset index";

    /** The start of the message that rejects a new agent under the name of a protected node. */
    public static final String NAME_RESERVED = "the node name belongs to another installation";

    public static final String REMOTE_SCRIPTS_DISABLED =
            "Scripts are disabled on this agent from remote calls; to enable, configure 'enable_script_checks' to true";

    private ErrorTexts() {}

    /** Returns whether a request failed because the agent could not reach a leader. */
    public static boolean reportsNoLeader(String text) {
        return text.contains(NO_LEADER);
    }

    public static boolean reportsReservedName(String text) {
        return text.contains(NAME_RESERVED);
    }

    public static boolean reportsRemoteScriptsDisabled(String text) {
        return text.contains(REMOTE_SCRIPTS_DISABLED);
    }

    public static boolean reportsUnknownToken(String text) {
        return text.strip().equals(ACL_NOT_FOUND);
    }

    /** Returns whether the text names a missing ACL object, such as an auth method. */
    public static boolean namesMissingAclObject(String text) {
        return text.startsWith(ACL_NOT_FOUND + ":");
    }

    public static boolean reportsEarlierBootstrap(String text) {
        return text.contains(ACL_RESET_INDEX);
    }
}
