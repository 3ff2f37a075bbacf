package registry.rpc;

/**
 * The configurable size limits of request bodies, in bytes.
 *
 * @param kvMaxValueSize the setting {@code limits.kv_max_value_size}
 * @param txnMaxReqLen the setting {@code limits.txn_max_req_len}
 * @param jsonMaxBodySize the setting {@code limits.json_max_body_size}
 */
public record BodyLimits(int kvMaxValueSize, int txnMaxReqLen, int jsonMaxBodySize) {
    public static final BodyLimits DEFAULT = new BodyLimits(512 << 10, 1 << 20, 2 << 20);
}
