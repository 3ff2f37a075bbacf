package registry.haproxy.catalog;

import java.util.List;
import registry.haproxy.config.ControllerConfig.Addressing;
import registry.haproxy.config.ControllerConfig.Selector;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.ControllerConfig.Subset;
import registry.haproxy.config.ControllerConfig.WeightSource;

/**
 * A backend and the settings that turn a health response into its instances. Each selection has its own query and cache
 * entry, so an edit cannot disturb those of the running configuration.
 *
 * @param subsets the {@linkplain Subset#selectors selectors} of the subsets of the {@code split}
 */
public record Selection(
        String key,
        Selector selector,
        Addressing addressing,
        WeightSource weights,
        List<String> subsets,
        boolean singleWriter) {
    public static Selection of(ServiceConfig service) {
        return new Selection(
                service.key(),
                service.selector(),
                service.addressing(),
                service.balancing().weights(),
                service.balancing().split().stream().map(Subset::selectors).toList(),
                service.balancing().singleWriter());
    }

    public static boolean isSame(ServiceConfig one, ServiceConfig other) {
        return one.equals(other) || of(one).equals(of(other));
    }
}
