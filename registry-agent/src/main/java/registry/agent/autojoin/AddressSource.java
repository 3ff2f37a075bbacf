package registry.agent.autojoin;

import java.io.IOException;
import java.util.List;
import java.util.Map;

/** A cloud provider or a command that lists join addresses. */
interface AddressSource {
    /**
     * Returns IP addresses, each with an optional port. May block until it is interrupted.
     *
     * @throws IOException with a message that contains no secret
     */
    List<String> find(Map<String, String> environment) throws IOException, InterruptedException;
}
