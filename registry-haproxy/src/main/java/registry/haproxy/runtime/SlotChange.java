package registry.haproxy.runtime;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.LogSanitizer;

/**
 * What to do to one slot: commands in their order, each with the reply that means it was done. The
 * first other reply ends the change, so that a slot never goes ready with the address of another.
 *
 * @param what for the log
 */
public record SlotChange(String what, List<Command> commands) {
    private static final Pattern NOTHING = Pattern.compile("");
    private static final Pattern ADDED = Pattern.compile("New server registered\\.");
    private static final Pattern DELETED =
            Pattern.compile(
                    "Server deleted\\.|Server still has connections attached to it, cannot remove it\\.");

    public record Command(String text, Pattern success) {}

    /** Sends the commands. Returns what HAProxy has refused; null when it has done everything. */
    public @Nullable String apply(RuntimeApi.Session session) throws IOException {
        for (Command command : commands) {
            String reply = session.send(command.text());
            if (!command.success().matcher(reply).matches()) {
                return "HAProxy refuses \"" + command.text() + "\": " + LogSanitizer.of(reply);
            }
        }
        return null;
    }

    /** Takes a server out of service at once. Its running requests finish. */
    public static SlotChange out(String backend, Slot slot) {
        return new SlotChange(
                "out " + server(backend, slot) + " " + slot.endpoint(),
                state(backend, slot, "maint"));
    }

    /**
     * Has a slot serve a member with its weight and state; no commands if it does so already. Where
     * an agent decides on both, only draining is above it.
     *
     * @param waitsForCheck whether a server that enters service stays down until its check passes
     */
    public static SlotChange serve(
            String backend, Slot slot, DesiredServer wanted, boolean waitsForCheck) {
        String server = server(backend, slot);
        List<Command> commands = new ArrayList<>();
        if (!slot.endpoint().equals(wanted.endpoint())) {
            commands.add(address(server, wanted.endpoint()));
        }
        // It counts for nothing while the server drains, and a static algorithm may refuse it.
        if (slot.weight() != wanted.weight() && !wanted.draining() && !slot.hasAgent()) {
            commands.add(set(server, "weight " + wanted.weight()));
        }
        boolean leavesDrain = slot.isDraining() && !wanted.draining() && !slot.isAgentEnabled();
        if (waitsForCheck && (!slot.isInService() || leavesDrain)) {
            commands.addAll(enterDown(server));
        }
        boolean led = slot.hasAgent() && !wanted.draining();
        if (!slot.isInService()
                || slot.isAgentEnabled() != led
                || !led && slot.isDraining() != wanted.draining()) {
            commands.addAll(state(backend, slot, wanted.draining() ? "drain" : "ready"));
        }
        String what = server + " " + wanted.endpoint();
        String set = "set " + what + " weight=" + wanted.weight();
        return new SlotChange(
                !slot.isInService()
                        ? "in " + what + " " + wanted.name()
                        : wanted.draining() ? set + " draining" : set,
                commands);
    }

    /**
     * Brings a server into a backend without prepared slots. HAProxy takes nothing over from {@code
     * default-server} here, and does not serve one that was added with {@code enabled}: all options
     * are written out, and each step is one of its own.
     *
     * @param name without the backend's
     * @param options with a blank before each
     * @param waitsForCheck whether the server stays down until its check passes
     */
    public static SlotChange add(
            String backend,
            String name,
            int id,
            DesiredServer wanted,
            String options,
            boolean waitsForCheck) {
        String server = backend + "/" + name;
        List<Command> commands = new ArrayList<>();
        String add =
                "add server %s %s id %d weight %d%s"
                        .formatted(server, wanted.endpoint(), id, wanted.weight(), options);
        commands.add(new Command(add, ADDED));
        if (options.matches(".* check( .*)?")) {
            commands.add(new Command("enable health " + server, NOTHING));
        }
        if (waitsForCheck) {
            commands.addAll(enterDown(server));
        }
        if (options.contains(" agent-check")) {
            commands.add(new Command("enable agent " + server, NOTHING));
        }
        commands.add(set(server, wanted.draining() ? "state drain" : "state ready"));
        return new SlotChange(
                "add %s %s %s".formatted(server, wanted.endpoint(), wanted.name()), commands);
    }

    /** Returns this change with a command that gives the server it adds, if any, its cookie. */
    public SlotChange withDynamicCookie(String backend) {
        List<Command> extended = new ArrayList<>();
        for (Command command : commands) {
            extended.add(command);
            if (command.text().startsWith("add server ")) {
                // This computes the cookies of all servers in the backend.
                extended.add(new Command("enable dynamic-cookie backend " + backend, NOTHING));
            }
        }
        return new SlotChange(what, extended);
    }

    /** Takes a server out of load balancing until its check passes. */
    public static SlotChange markDown(String backend, Slot slot) {
        String server = server(backend, slot);
        return new SlotChange(
                "down " + server + " " + slot.endpoint(), List.of(set(server, "health down")));
    }

    /** Lets a server receive traffic before its first check has passed. */
    public static SlotChange markUp(String backend, Slot slot) {
        String server = server(backend, slot);
        return new SlotChange(
                "up " + server + " " + slot.endpoint(), List.of(set(server, "health up")));
    }

    /**
     * HAProxy ignores "health down" in maintenance, and marks a server as up when it leaves
     * maintenance. Passing through the drain state keeps new connections away in between.
     */
    private static List<Command> enterDown(String server) {
        return List.of(set(server, "state drain"), set(server, "health down"));
    }

    /** Removes a server in maintenance; one that is still connected to is left for later. */
    public static SlotChange delete(String backend, Slot slot) {
        String server = server(backend, slot);
        return new SlotChange(
                "delete " + server, List.of(new Command("del server " + server, DELETED)));
    }

    /** Frees a slot without connections for another instance. */
    public static SlotChange free(String backend, Slot slot) {
        String server = server(backend, slot);
        return new SlotChange("free " + server, List.of(address(server, Endpoint.UNUSED)));
    }

    /** Ends the connections to an instance that is gone for longer than its drain time. */
    public static SlotChange shutdown(String backend, Slot slot) {
        String server = server(backend, slot);
        return new SlotChange(
                "shutdown " + server,
                List.of(new Command("shutdown sessions server " + server, NOTHING)));
    }

    private static String server(String backend, Slot slot) {
        return backend + "/" + slot.name();
    }

    private static Command set(String server, String what) {
        return new Command("set server " + server + " " + what, NOTHING);
    }

    /** An agent would undo what others set, so it decides while the server is ready. */
    private static List<Command> state(String backend, Slot slot, String state) {
        String server = server(backend, slot);
        String agent = (state.equals("ready") ? "enable" : "disable") + " agent " + server;
        Command set = set(server, "state " + state);
        return slot.hasAgent() ? List.of(new Command(agent, NOTHING), set) : List.of(set);
    }

    /**
     * HAProxy silently takes any port modulo 65536, so the port that it reports must be the one
     * that was set. What does not change is left out by version 3, and named by 2.6.
     */
    private static Command address(String server, Endpoint endpoint) {
        String success =
                "(IP changed from '[^']*' to '[^']*'|no need to change the addr)?(, )?"
                        + "(port changed from '[^']*' to '%d'|no need to change the port)?"
                                .formatted(endpoint.port())
                        + " by 'stats socket command'|nothing changed";
        String what = "addr %s port %d".formatted(endpoint.addressText(), endpoint.port());
        return new Command(set(server, what).text(), Pattern.compile(success));
    }
}
