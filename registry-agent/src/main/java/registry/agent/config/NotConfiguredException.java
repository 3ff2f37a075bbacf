package registry.agent.config;

import java.util.List;

/** Thrown when the configuration files and flags contain no agent settings at all. */
public final class NotConfiguredException extends ConfigException {
    NotConfiguredException(List<String> paths) {
        super("no agent configuration found in %s: to create one, run \"registry setup\""
                .formatted(String.join(", ", paths)));
    }
}
