package registry.haproxy.runtime;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.LogSanitizer;

/**
 * A sequence of runtime API commands that changes one server or route. Each command has a pattern for its successful
 * reply. The first unexpected reply aborts the sequence, so that a slot is never enabled with the address of a
 * different instance.
 *
 * @param description the log message for the change
 */
public record SlotChange(String description, List<Command> commands) {
    private static final Pattern EMPTY_REPLY = Pattern.compile("");
    private static final Pattern EMPTY_OR_STATIC_WEIGHTS =
            Pattern.compile("(Backend is using a static LB algorithm.*)?");

    public record Command(String text, Pattern success) {}

    /**
     * Sends the commands in order. Returns an error message for the first command that HAProxy rejects, or null if all
     * succeed.
     */
    public @Nullable String apply(RuntimeApi.Session session) throws IOException {
        for (Command command : commands) {
            String reply = session.send(command.text());
            if (!command.success().matcher(reply).matches()) {
                return "HAProxy rejected \"" + command.text() + "\": " + LogSanitizer.of(reply);
            }
        }
        return null;
    }

    /** Returns a change that puts a server into maintenance. Requests in progress are allowed to finish. */
    public static SlotChange disable(String backend, Slot slot) {
        String server = server(backend, slot);
        List<Command> commands = new ArrayList<>(stopAgent(server, slot));
        commands.add(set(server, "state maint"));
        return new SlotChange(describe("disabled server", server, slot.endpoint()), commands);
    }

    /**
     * Returns a change that sets a slot to the address, weight and state of an instance, or empty if the slot already
     * matches.
     *
     * <p>If the server has an HAProxy {@code agent-check}, that check controls the server's weight. It also controls
     * the server's state, except while the instance is draining or has weight 0.
     *
     * @param waitsForCheck whether a server that enters service stays down until its health check passes
     */
    public static Optional<SlotChange> serve(String backend, Slot slot, DesiredServer desired, boolean waitsForCheck) {
        String server = server(backend, slot);
        List<Command> commands = new ArrayList<>();
        if (!slot.endpoint().equals(desired.endpoint())) {
            commands.add(address(server, desired.endpoint()));
        }
        boolean drains = slot.hasAgent() ? !desired.takesRequests() : desired.draining();
        boolean agentControlled = slot.hasAgent() && !drains;
        boolean changesState = !slot.isInService()
                || slot.isAgentEnabled() != agentControlled
                || (!agentControlled && slot.isDraining() != drains);
        // The weight is irrelevant while the server drains, and a static load-balancing algorithm
        // may reject the change.
        if (slot.weight() != desired.weight() && !drains && !slot.hasAgent()) {
            commands.addAll(weight(server, slot, desired.weight(), changesState));
        }
        if (changesState) {
            commands.addAll(agentControlled ? restartAgent(server, slot, waitsForCheck) : stopAgent(server, slot));
            // A server that was only draining has kept running its checks.
            if (waitsForCheck && !slot.isInService()) {
                commands.addAll(enterDown(server));
            }
            commands.add(set(server, drains ? "state drain" : "state ready"));
        }
        if (commands.isEmpty()) {
            return Optional.empty();
        }
        String action = slot.isInService() ? "updated server" : "enabled server";
        String details =
                " instance=%s weight=%d draining=%b".formatted(desired.name(), desired.weight(), desired.draining());
        return Optional.of(new SlotChange(describe(action, server, desired.endpoint()) + details, commands));
    }

    /** Returns a change that takes a server out of load balancing until its check passes. */
    public static SlotChange markDown(String backend, Slot slot) {
        String server = server(backend, slot);
        return new SlotChange(
                describe("marked server as down", server, slot.endpoint()), List.of(set(server, "health down")));
    }

    /**
     * Returns a change that lets a server receive traffic before its first check has passed. A server that leaves
     * maintenance is up until one check fails, unless its agent has reported it down. {@code health up} would override
     * the agent, and last for {@code fall} checks.
     */
    public static SlotChange admit(String backend, Slot slot) {
        String server = server(backend, slot);
        return new SlotChange(
                describe("marked server as up", server, slot.endpoint()),
                List.of(set(server, "state maint"), set(server, "state ready")));
    }

    /**
     * Returns the commands that take a server out of maintenance but leave it down. HAProxy ignores {@code health down}
     * in maintenance, and marks a server as up when it leaves maintenance. The server is therefore first set to the
     * drain state, in which it receives no new connections, and then marked as down.
     */
    private static List<Command> enterDown(String server) {
        return List.of(set(server, "state drain"), set(server, "health down"));
    }

    /**
     * Returns a change that marks a slot as unused by giving it the placeholder address. The slot must have no
     * connections.
     */
    public static SlotChange free(String backend, Slot slot) {
        String server = server(backend, slot);
        return new SlotChange("freed slot: server=" + server, List.of(address(server, Endpoint.UNUSED)));
    }

    /** Returns a change that closes all connections to a server. */
    public static SlotChange shutdown(String backend, Slot slot) {
        String server = server(backend, slot);
        return new SlotChange(
                "closed connections: server=" + server,
                List.of(new Command("shutdown sessions server " + server, EMPTY_REPLY)));
    }

    private static String describe(String action, String server, Endpoint endpoint) {
        return action + ": server=" + server + " address=" + endpoint;
    }

    private static String server(String backend, Slot slot) {
        return backend + "/" + slot.name();
    }

    private static Command set(String server, String arguments) {
        return new Command("set server " + server + " " + arguments, EMPTY_REPLY);
    }

    /**
     * Returns the commands that set a weight. A static load-balancing algorithm accepts only 0 and the weight in the
     * configuration file. A server that is about to get traffic then starts with the latter, and the next pass reports
     * the rejection.
     */
    private static List<Command> weight(String server, Slot slot, int weight, boolean isEntering) {
        Command exact = set(server, "weight " + weight);
        if (!isEntering) {
            return List.of(exact);
        }
        var attempt = new Command(exact.text(), EMPTY_OR_STATIC_WEIGHTS);
        return slot.weight() == 0 ? List.of(set(server, "weight 100%"), attempt) : List.of(attempt);
    }

    /** Returns the commands that keep an {@code agent-check} from overriding a server's state. */
    private static List<Command> stopAgent(String server, Slot slot) {
        return slot.hasAgent() ? List.of(new Command("disable agent " + server, EMPTY_REPLY)) : List.of();
    }

    /**
     * Returns the commands that enable an {@code agent-check} and discard its earlier reports. An agent that reports
     * only a weight would never undo {@code down}, and vice versa.
     */
    private static List<Command> restartAgent(String server, Slot slot, boolean waitsForCheck) {
        List<Command> commands = new ArrayList<>();
        commands.add(set(server, "weight 100%"));
        commands.add(new Command("enable agent " + server, EMPTY_REPLY));
        commands.add(set(server, "agent up"));
        // Outside maintenance, "agent up" also overrides the health check.
        boolean mustWait = waitsForCheck && slot.checkStatus() == Slot.CHECK_PENDING;
        if (slot.isInService() && !slot.isUp() && (slot.hasFailedCheck() || mustWait)) {
            commands.add(set(server, "health down"));
        }
        return commands;
    }

    /**
     * Returns the command that sets the server's address and port. HAProxy silently reduces the port modulo 65536. The
     * command therefore counts as failed if the reply reports a new port other than the requested one. The reply
     * pattern accepts two formats, because HAProxy 2.6 mentions unchanged values and HAProxy 3 omits them.
     */
    private static Command address(String server, Endpoint endpoint) {
        String success = ("(IP changed from '[^']*' to '[^']*'|no need to change the addr)?(, )?"
                                + "(port changed from '[^']*' to '%d'|no need to change the port)?")
                        .formatted(endpoint.port())
                + " by 'stats socket command'|nothing changed";
        String arguments = "addr %s port %d".formatted(endpoint.addressText(), endpoint.port());
        return new Command(set(server, arguments).text(), Pattern.compile(success));
    }
}
