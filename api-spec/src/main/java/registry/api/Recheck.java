package registry.api;

import java.util.List;

/**
 * The response of {@code PUT /v1/agent/service/recheck/ID}.
 *
 * @param since the time of the first request, in a form that only this agent can interpret
 * @param pending the IDs of the instance's checks that have not passed since then
 */
public record Recheck(String since, List<String> pending) {}
