package registry.consul;

import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The type of a row in a Consul snapshot, or of a command in Consul's Raft log. The ordinal of a constant is the type
 * byte that precedes the row or command. The title of a constant is the name that {@code consul snapshot inspect}
 * prints for the type.
 */
enum MessageType {
    REGISTER("Register"),
    DEREGISTER("Deregister"),
    KVS("KVS"),
    SESSION("Session"),
    ACL("ACL", "legacy tokens from before Consul 1.4"),
    TOMBSTONE("Tombstone"),
    COORDINATES("CoordinateBatchUpdate", ""),
    PREPARED_QUERY("PreparedQuery"),
    TXN("Txn"),
    AUTOPILOT("Autopilot", ""),
    AREA("Area"),
    ACL_BOOTSTRAP("ACLBootstrap"),
    INTENTION("Intention", "intentions"),
    CONNECT_CA("ConnectCA", "service mesh CA entries"),
    CONNECT_CA_PROVIDER("ConnectCAProviderState", "service mesh CA entries"),
    CONNECT_CA_CONFIG("ConnectCAConfig", "service mesh CA entries"),
    INDEX("Index", ""),
    ACL_TOKEN("ACLToken"),
    ACL_TOKEN_DELETE("ACLTokenDelete"),
    ACL_POLICY("ACLPolicy"),
    ACL_POLICY_DELETE("ACLPolicyDelete"),
    CONNECT_CA_LEAF("ConnectCALeaf", "service mesh CA entries"),
    CONFIG_ENTRY("ConfigEntry", "configuration entries"),
    ACL_ROLE("ACLRole"),
    ACL_ROLE_DELETE("ACLRoleDelete"),
    ACL_BINDING_RULE("ACLBindingRule"),
    ACL_BINDING_RULE_DELETE("ACLBindingRuleDelete"),
    ACL_AUTH_METHOD("ACLAuthMethod"),
    ACL_AUTH_METHOD_DELETE("ACLAuthMethodDelete"),
    CHUNKING("ChunkingState", ""),
    FEDERATION_STATE("FederationState", ""),
    SYSTEM_METADATA("SystemMetadata", "");

    private final String title;
    private final String rows;

    MessageType(String title) {
        this(title, "rows of type " + title);
    }

    /**
     * Creates a message type.
     *
     * @param rows the label under which the import report counts skipped rows of this type. Pass an empty string for
     *     Consul's internal rows, which the report does not mention.
     */
    MessageType(String title, String rows) {
        this.title = title;
        this.rows = rows;
    }

    /** Returns the type with the given number, or null if a newer Consul version introduced it. */
    static @Nullable MessageType of(int number) {
        return number < values().length ? values()[number] : null;
    }

    static boolean changesCatalog(int number) {
        MessageType type = of(number);
        return type == REGISTER || type == DEREGISTER || type == TXN;
    }

    static boolean changesAcls(int number) {
        MessageType type = of(number);
        return type != null && type.name().startsWith("ACL");
    }

    static String title(int number) {
        MessageType type = of(number);
        return type == null ? "Unknown(" + number + ")" : type.title;
    }

    /**
     * Adds a skipped row or command to the counts in {@code skipped}. Types that are internal to Consul are not
     * counted.
     */
    static void countSkipped(int number, Map<String, Integer> skipped) {
        MessageType type = of(number);
        String rows = type == null ? "rows of type " + title(number) : type.rows;
        if (!rows.isEmpty()) {
            ImportReport.count(skipped, rows);
        }
    }
}
