package registry.cli.cluster;

import static registry.cli.client.AgentConnection.decode;

import java.io.IOException;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import registry.api.KeyringPool;
import registry.api.json.Json;
import registry.cli.client.AgentConnection;
import registry.cli.terminal.CommandException;
import registry.cli.terminal.Terminal;
import registry.common.cli.Flags;
import registry.common.client.UrlQuery;

/** The {@code registry keygen} and {@code registry keyring} commands, which manage gossip encryption keys. */
public final class KeyringCommands {
    private static final int KEY_BYTES = 32;
    private static final String PATH = "/v1/operator/keyring";
    /** A keyring operation: its flag, its HTTP method and the message printed when it starts. */
    private enum Change {
        INSTALL("install", "POST", "Installing new gossip encryption key..."),
        USE("use", "PUT", "Changing primary gossip encryption key..."),
        REMOVE("remove", "DELETE", "Removing gossip encryption key...");

        final String flag;
        final String method;
        final String notice;

        Change(String flag, String method, String notice) {
            this.flag = flag;
            this.method = method;
            this.notice = notice;
        }
    }

    private KeyringCommands() {}

    public static void keygen(Flags flags, Terminal terminal, AgentConnection agent) {
        terminal.println(generateKey());
    }

    /** Returns a new gossip key in Base64. */
    public static String generateKey() {
        var key = new byte[KEY_BYTES];
        new SecureRandom().nextBytes(key);
        return Base64.getEncoder().encodeToString(key);
    }

    public static void run(Flags flags, Terminal terminal, AgentConnection agent) throws IOException {
        List<Change> changes = Arrays.stream(Change.values())
                .filter(change -> !flags.get(change.flag).isEmpty())
                .toList();
        boolean lists = flags.isOn("list") || flags.isOn("list-primary");
        if (changes.size() + (lists ? 1 : 0) > 1) {
            throw new CommandException("Only a single action is allowed");
        }
        if (changes.isEmpty() && !lists) {
            throw CommandException.usageError("");
        }
        if (flags.isOn("local-only") && !lists) {
            throw new CommandException("Error validating local-only: local-only can only be set for list requests");
        }
        var urlQuery = new UrlQuery()
                .addIf(flags.isGiven("relay-factor"), "relay-factor", flags.get("relay-factor"))
                .addIf(flags.isOn("local-only"), "local-only", "true");
        if (lists) {
            list(flags, terminal, agent, urlQuery);
        } else {
            Change change = changes.getFirst();
            String secret = terminal.secret(flags.get(change.flag), "Gossip key");
            if (secret.isEmpty()) {
                throw new CommandException("Invalid -%s: the key is empty.".formatted(change.flag));
            }
            terminal.println("==> " + change.notice);
            byte[] key = Json.write(Map.of("Key", secret));
            // Look them up first, because the change can make them unreachable.
            List<String> unchanged = change == Change.INSTALL ? List.of() : otherDatacenters(agent);
            agent.call("error", change.method, PATH, urlQuery, key);
            if (!unchanged.isEmpty()) {
                terminal.printError(("Warning: The keys of other datacenters are unchanged: %s. If they share "
                                + "this datacenter's key, run each step of the rotation there too.")
                        .formatted(String.join(", ", unchanged)));
            }
        }
    }

    private static List<String> otherDatacenters(AgentConnection agent) {
        // The agent lists its own datacenter first.
        return agent.getForHint("/v1/catalog/datacenters", String[].class).stream()
                .flatMap(Arrays::stream)
                .skip(1)
                .toList();
    }

    private static void list(Flags flags, Terminal terminal, AgentConnection agent, UrlQuery urlQuery) {
        if (flags.isJson()) {
            terminal.printJson(agent.getJson("error", PATH, urlQuery));
            return;
        }
        terminal.println("==> Gathering installed encryption keys...");
        for (KeyringPool pool : decode(agent.getJson("error", PATH, urlQuery), KeyringPool[].class)) {
            terminal.println("");
            terminal.println(pool.wan() ? "WAN:" : pool.datacenter() + " (LAN):");
            Map<String, Integer> keys = flags.isOn("list-primary") ? pool.primaryKeys() : pool.keys();
            keys.forEach((key, holders) -> terminal.println("  %s [%s/%s]".formatted(key, holders, pool.numNodes())));
        }
    }
}
