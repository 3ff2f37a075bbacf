package registry.api;

import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonValue;
import registry.api.json.LowercaseEnums;

/**
 * An entry of {@code GET /v1/health/haproxy/SERVICE}: the state of one instance in one backend of an HAProxy.
 *
 * @param node the node of the HAProxy. It is empty if it is unknown, or the caller may not read it.
 * @param backend the key of the backend, or an empty string if the report does not say whether there is one
 */
public record BackendStatus(String node, String backend, State state) {
    public enum State {
        /** HAProxy's processes are gone, or the health summary counts it as stopped. */
        STOPPED,
        /** The reports have stopped, but HAProxy may still be serving. */
        SILENT,
        /** The report is too large to be stored or evaluated completely. */
        INCOMPLETE,
        /** The report predates the instance's last change. */
        OUTDATED,
        /** The instance is in maintenance, but has a connection or can still get one. */
        DRAINING,
        DRAINED,
        /** The instance is not passing, or is not up in HAProxy. */
        PENDING,
        /** The instance is passing. It is up in HAProxy, unless the backend would send it no traffic. */
        READY;

        /** Parses a state. One that only a newer version knows confirms nothing. */
        @JsonCreator
        public static State of(String value) {
            return LowercaseEnums.parse(value, OUTDATED);
        }

        @JsonValue
        public String jsonValue() {
            return LowercaseEnums.format(this);
        }
    }
}
