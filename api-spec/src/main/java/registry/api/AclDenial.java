package registry.api;

/**
 * A summary of the requests in which one token lacked one permission.
 *
 * @param permission the missing permission, such as {@code key:write}
 * @param rule a rule that would allow the requests
 * @param count the number of failed checks; one request can be checked several times, and a cached response is not
 *     checked again
 * @param secondsAgo the time since the latest request
 */
public record AclDenial(String accessorId, String permission, String name, String rule, long count, long secondsAgo) {}
