package registry.agent.notification;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import registry.api.HaproxyReport;
import registry.api.HealthSummary.ServiceState;

/** The queries that show whether the subject of a past problem has recovered or is gone. */
public interface Inventory {
    /** Returns the state of a service, or empty if it has neither instances nor a problem. */
    Optional<ServiceState> service(String name) throws IOException, InterruptedException;

    boolean hasNode(String name) throws IOException, InterruptedException;

    /** Returns the reports of the HAProxy instances on a node. */
    List<HaproxyReport> reports(String node) throws IOException, InterruptedException;
}
