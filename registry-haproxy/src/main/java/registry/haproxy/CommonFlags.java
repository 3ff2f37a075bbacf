package registry.haproxy;

import ch.qos.logback.classic.Level;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.cli.Flags;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.InvalidConfigException;

/** The flags that select the configuration file and the log level of a command. */
final class CommonFlags {
    private CommonFlags() {}

    static Path configFile(Flags flags) {
        return Path.of(flags.get("config", "/etc/registry-haproxy.yaml"));
    }

    /** Sets the log level and reads the configuration file. */
    static ControllerConfig readConfig(Flags flags) {
        setLogLevel(flags);
        return ConfigReader.read(
                configFile(flags),
                Path.of(flags.nonEmpty("as", configFile(flags).toString())));
    }

    static void setLogLevel(Flags flags) {
        Level level = Level.toLevel(flags.nonEmpty("log-level", "info"), null);
        if (level == null) {
            throw new InvalidConfigException("-log-level: \"%s\" is not one of trace, debug, info, warn, error"
                    .formatted(flags.get("log-level")));
        }
        if (LoggerFactory.getLogger(Logger.ROOT_LOGGER_NAME) instanceof ch.qos.logback.classic.Logger root) {
            root.setLevel(level);
        }
    }
}
