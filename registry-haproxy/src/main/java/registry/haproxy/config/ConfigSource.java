package registry.haproxy.config;

import java.util.List;
import org.jspecify.annotations.Nullable;
import registry.common.util.Sha256;
import registry.haproxy.config.ControllerConfig.FrontendConfig;
import registry.haproxy.config.ControllerConfig.Generated;
import registry.haproxy.config.ControllerConfig.HaproxyConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * The settings of the configuration file and its template that are accepted or rejected as a whole. The agent settings,
 * including the token, and the settings that need a restart are excluded and always come from the file.
 *
 * @param services the configured services, without the published ones
 */
public record ConfigSource(
        String file,
        Generated generated,
        @Nullable String statsPage,
        List<FrontendConfig> frontends,
        List<PublishRule> publish,
        List<ServiceConfig> services) {
    public static ConfigSource of(ControllerConfig config) {
        return new ConfigSource(
                config.file(),
                config.haproxy().generated(),
                config.haproxy().statsPage(),
                config.frontends(),
                config.publish(),
                config.services().stream()
                        .filter(service -> !PublishRule.isPublished(service.key()))
                        .toList());
    }

    /** Returns a configuration that has these settings, and the remaining ones of {@code other}. */
    public ControllerConfig completedBy(ControllerConfig other) {
        return new ControllerConfig(
                file,
                other.agents(),
                other.dataDir(),
                other.listen(),
                new HaproxyConfig(other.haproxy().installation(), generated, statsPage),
                frontends,
                publish,
                services,
                List.of());
    }

    /** Returns a hash by which another process can recognize these settings. */
    public String fingerprint() {
        return Sha256.hex(StoredJson.bytes(this), 16);
    }
}
