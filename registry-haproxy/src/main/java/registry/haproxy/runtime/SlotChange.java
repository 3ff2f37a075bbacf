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
 * A sequence of runtime API commands that changes one server or route. Each command has a pattern
 * for its successful reply. The first unexpected reply aborts the sequence, so that a slot is never
 * enabled with the address of a different instance.
 *
 * @param description the log message for the change
 */
public record SlotChange(String description, List<Command> commands) {
    private static final Pattern EMPTY_REPLY = Pattern.compile("");

    public record Command(String text, Pattern success) {}

    /**
     * Sends the commands in order. Returns an error message for the first command that HAProxy
     * rejects, or null if all succeed.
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

    /**
     * Returns a change that puts a server into maintenance. Requests in progress are allowed to
     * finish.
     */
    public static SlotChange disable(String backend, Slot slot) {
        return new SlotChange(
                describe("disabled server", server(backend, slot), slot.endpoint()),
                state(backend, slot, "maint"));
    }

    /**
     * Returns a change that sets a slot to the address, weight and state of an instance, or empty
     * if the slot already matches.
     *
     * <p>If the server has an HAProxy {@code agent-check}, that check controls the server's weight.
     * It also controls the server's state, except while the instance is draining.
     *
     * @param waitsForCheck whether a server that enters service stays down until its health check
     *     passes
     */
    public static Optional<SlotChange> serve(
            String backend, Slot slot, DesiredServer desired, boolean waitsForCheck) {
        String server = server(backend, slot);
        List<Command> commands = new ArrayList<>();
        if (!slot.endpoint().equals(desired.endpoint())) {
            commands.add(address(server, desired.endpoint()));
        }
        // The weight is irrelevant while the server drains, and a static load-balancing algorithm
        // may reject the change.
        if (slot.weight() != desired.weight() && !desired.draining() && !slot.hasAgent()) {
            commands.add(set(server, "weight " + desired.weight()));
        }
        // A server that was only draining has kept running its checks.
        if (waitsForCheck && !slot.isInService()) {
            commands.addAll(enterDown(server));
        }
        boolean agentControlled = slot.hasAgent() && !desired.draining();
        if (!slot.isInService()
                || slot.isAgentEnabled() != agentControlled
                || (!agentControlled && slot.isDraining() != desired.draining())) {
            commands.addAll(state(backend, slot, desired.draining() ? "drain" : "ready"));
        }
        if (commands.isEmpty()) {
            return Optional.empty();
        }
        String action = slot.isInService() ? "updated server" : "enabled server";
        String details =
                " instance=%s weight=%d draining=%b"
                        .formatted(desired.name(), desired.weight(), desired.draining());
        return Optional.of(
                new SlotChange(describe(action, server, desired.endpoint()) + details, commands));
    }

    /** Returns a change that takes a server out of load balancing until its check passes. */
    public static SlotChange markDown(String backend, Slot slot) {
        String server = server(backend, slot);
        return new SlotChange(
                describe("marked server as down", server, slot.endpoint()),
                List.of(set(server, "health down")));
    }

    /** Returns a change that lets a server receive traffic before its first check has passed. */
    public static SlotChange markUp(String backend, Slot slot) {
        String server = server(backend, slot);
        return new SlotChange(
                describe("marked server as up", server, slot.endpoint()),
                List.of(set(server, "health up")));
    }

    /**
     * Returns the commands that take a server out of maintenance but leave it down. HAProxy ignores
     * {@code health down} in maintenance, and marks a server as up when it leaves maintenance. The
     * server is therefore first set to the drain state, in which it receives no new connections,
     * and then marked as down.
     */
    private static List<Command> enterDown(String server) {
        return List.of(set(server, "state drain"), set(server, "health down"));
    }

    /**
     * Returns a change that marks a slot as unused by giving it the placeholder address. The slot
     * must have no connections.
     */
    public static SlotChange free(String backend, Slot slot) {
        String server = server(backend, slot);
        return new SlotChange(
                "freed slot: server=" + server, List.of(address(server, Endpoint.UNUSED)));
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
     * Returns the commands that set the server's administrative state. If the server has an {@code
     * agent-check}, that check would override the state. The commands therefore disable the check
     * for {@code drain} and {@code maint}, and enable it for {@code ready}.
     */
    private static List<Command> state(String backend, Slot slot, String state) {
        String server = server(backend, slot);
        String agent = (state.equals("ready") ? "enable" : "disable") + " agent " + server;
        Command set = set(server, "state " + state);
        return slot.hasAgent() ? List.of(new Command(agent, EMPTY_REPLY), set) : List.of(set);
    }

    /**
     * Returns the command that sets the server's address and port. HAProxy silently reduces the
     * port modulo 65536. The command therefore counts as failed if the reply reports a new port
     * other than the requested one. The reply pattern accepts two formats, because HAProxy 2.6
     * mentions unchanged values and HAProxy 3 omits them.
     */
    private static Command address(String server, Endpoint endpoint) {
        String success =
                ("(IP changed from '[^']*' to '[^']*'|no need to change the addr)?(, )?"
                                        + "(port changed from '[^']*' to '%d'|no need to change the port)?")
                                .formatted(endpoint.port())
                        + " by 'stats socket command'|nothing changed";
        String arguments = "addr %s port %d".formatted(endpoint.addressText(), endpoint.port());
        return new Command(set(server, arguments).text(), Pattern.compile(success));
    }
}
