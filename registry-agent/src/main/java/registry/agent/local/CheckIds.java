package registry.agent.local;

import java.util.ArrayList;
import java.util.List;
import registry.agent.check.CheckDefinition;
import registry.agent.config.ServiceDefinition;

/** Names that checks have when their definition gives none. Source: Consul 1.9.8 */
final class CheckIds {
    private CheckIds() {}

    /** The checks of a service, with ids, names and the service they belong to. */
    static List<CheckDefinition> ofService(ServiceDefinition service) {
        List<CheckDefinition> named = new ArrayList<>();
        boolean several = service.checks().size() > 1;
        int number = 0;
        for (CheckDefinition check : service.checks()) {
            number++;
            String id = "service:" + service.id() + (several ? ":" + number : "");
            String name = "Service '" + service.name() + "' check";
            named.add(
                    check.withIdentity(
                            check.id().isEmpty() ? id : check.id(),
                            check.name().isEmpty() ? name : check.name(),
                            service.id()));
        }
        return named;
    }

    /** A check on its own: its id defaults to its name. */
    static CheckDefinition named(CheckDefinition check) {
        String id = check.id().isEmpty() ? check.name() : check.id();
        return check.withIdentity(
                id, check.name().isEmpty() ? id : check.name(), check.serviceId());
    }

    /** The ID of a check whose own ID is used by another service's check. */
    static String distinct(CheckDefinition check) {
        return check.id() + ownSuffix(check);
    }

    /** The id before {@link #distinct} changed it. */
    static String definedAs(CheckDefinition check) {
        String suffix = ownSuffix(check);
        return check.id().endsWith(suffix)
                ? check.id().substring(0, check.id().length() - suffix.length())
                : check.id();
    }

    private static String ownSuffix(CheckDefinition check) {
        return "@" + (check.serviceId().isEmpty() ? "node" : check.serviceId());
    }
}
