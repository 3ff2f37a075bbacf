package registry.agent.config;

import static registry.agent.config.ConfigException.throwIf;

import java.net.InetAddress;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import registry.agent.autojoin.AutoJoinEntry;
import registry.agent.config.AgentConfig.Addresses;
import registry.common.net.IpAddresses;

/**
 * Converts the settings for listen addresses and advertised addresses to configuration records, following the rules of
 * Consul 1.9.8. Despite its name, this class does not bind any socket.
 */
record AddressBinder(Settings settings, HostDefaults hostDefaults, Consumer<String> warnings) {
    private static final String UNIX = "unix://";

    /** Any entry with an equals sign, unless that is inside or after an address template. */
    private static final Pattern AUTO_JOIN = Pattern.compile("^[^{]*=|provider=");

    Addresses bind() {
        String bind = bindAddr();
        String advertise = advertise(bind);
        return new Addresses(bind, serfLan(bind), advertise, tagged(advertise));
    }

    private String bindAddr() {
        String text = IpAddresses.withoutBrackets(expanded("bind_addr", settings.getString("bind_addr")));
        throwIf(text.contains(" "), "bind_addr cannot contain multiple addresses: %s", text);
        throwIf(text.isEmpty(), "bind_addr cannot be empty");
        return ip("bind_addr", text);
    }

    private String serfLan(String bind) {
        String text = settings.getString("serf_lan");
        return text.isEmpty() ? bind : ip("serf_lan", expanded("serf_lan", text));
    }

    /**
     * Returns {@code advertise_addr} if it is set, and otherwise the bind address. For the IPv4 wildcard bind address,
     * returns the host's private IPv4 address. For the IPv6 wildcard, returns its public IPv6 address. The host must
     * have exactly one such address.
     */
    private String advertise(String bind) {
        String text = settings.getString("advertise_addr");
        if (!text.isEmpty()) {
            return advertisable("advertise_addr", expanded("advertise_addr", text));
        }
        if (!IpAddresses.isAny(bind)) {
            return bind;
        }
        boolean v6 = IpAddresses.isV6(bind);
        List<String> found = AddressTemplate.reachable(v6, hostDefaults);
        String kind = v6 ? "public IPv6 address" : "private IPv4 address";
        throwIf(found.isEmpty(), "No %s found: set bind_addr or advertise_addr", kind);
        throwIf(
                found.size() > 1,
                "Multiple %ses found (%s): set bind_addr or advertise_addr",
                kind,
                String.join(", ", found));
        return found.getFirst();
    }

    /**
     * Returns the addresses on which a client protocol listens. They come from the protocol's key in {@code addresses}
     * if it is set, and otherwise from {@code client_addr}. The address of a Unix socket starts with {@code unix://}.
     */
    List<String> listeners(String protocol) {
        String override = settings.section("addresses").getString(protocol);
        String key = override.isEmpty() ? "client_addr" : "addresses." + protocol;
        String text = expanded(key, override.isEmpty() ? settings.getString("client_addr") : override)
                .strip();
        if (text.isEmpty()) {
            warnings.accept("client_addr is empty: %s will not listen on any address".formatted(protocol));
            return List.of();
        }
        var listeners = new LinkedHashSet<String>();
        for (String address : text.split("\\s+", -1)) {
            if (!address.startsWith(UNIX)) {
                listeners.add(ip(key, address));
            } else if (protocol.equals("http")) {
                Settings.path(key, address.substring(UNIX.length()));
                listeners.add(address);
            } else if (!override.isEmpty()) {
                throw new ConfigException(
                        "%s: \"%s\": Unix sockets are supported only for plain HTTP, in addresses.http"
                                .formatted(key, address));
            }
        }
        return List.copyOf(listeners);
    }

    /** Returns the join addresses under {@code key}, without the {@link #autoJoin} entries. */
    List<String> join(String key) {
        var nodes = new ArrayList<String>();
        for (String text : settings.getStrings(key)) {
            if (text.isBlank() || AUTO_JOIN.matcher(text).find()) {
                continue;
            }
            if (text.contains("{{")) {
                AddressTemplate.expandOptional(key, text, hostDefaults, warnings)
                        .ifPresent(found -> nodes.addAll(List.of(found.split("\\s+", -1))));
            } else {
                nodes.add(text.strip());
            }
        }
        return List.copyOf(nodes);
    }

    /** Returns the cloud auto-join entries under the keys, and reports each unusable one. */
    List<AutoJoinEntry> autoJoin(Consumer<String> onSkipped, String... keys) {
        var entries = new ArrayList<AutoJoinEntry>();
        for (String key : keys) {
            List<String> texts = settings.getStrings(key);
            for (int i = 0; i < texts.size(); i++) {
                if (!AUTO_JOIN.matcher(texts.get(i)).find()) {
                    continue;
                }
                String skipped = "%s[%d]: cloud auto-join entry is skipped: ".formatted(key, i);
                if (key.equals("start_join")) {
                    onSkipped.accept(skipped + "move provider= and exec= entries to retry_join");
                    continue;
                }
                try {
                    entries.add(AutoJoinEntry.parse(texts.get(i).strip()));
                } catch (IllegalArgumentException e) {
                    onSkipped.accept(skipped
                            + e.getMessage()
                            + ". Correct the entry, or use exec= with a command that prints the addresses");
                }
            }
        }
        return List.copyOf(entries);
    }

    /**
     * Returns the configured tagged addresses plus {@code lan}, {@code wan} and their IPv4 or IPv6 variants. The added
     * entries replace configured entries with the same name.
     */
    private SortedMap<String, String> tagged(String advertise) {
        String advertiseWan = optionalAddress("advertise_addr_wan").orElse(advertise);
        var tagged = new TreeMap<>(settings.getStringMap("tagged_addresses"));
        tagged.put("lan", advertise);
        tagged.put("lan_" + family(advertise), advertise);
        tagged.put("wan", advertiseWan);
        tagged.put("wan_" + family(advertiseWan), advertiseWan);
        for (String family : List.of("ipv4", "ipv6")) {
            putFamily(tagged, "lan_", "advertise_addr_", family);
            putFamily(tagged, "wan_", "advertise_addr_wan_", family);
        }
        return tagged;
    }

    private void putFamily(SortedMap<String, String> tagged, String tagPrefix, String keyPrefix, String family) {
        String key = keyPrefix + family;
        optionalAddress(key).ifPresent(address -> {
            throwIf(
                    !family(address).equals(family),
                    "%s: \"%s\" is an %s address",
                    key,
                    settings.getString(key),
                    family(address));
            tagged.put(tagPrefix + family, address);
        });
    }

    private Optional<String> optionalAddress(String key) {
        return AddressTemplate.expandOptional(key, settings.getString(key), hostDefaults, warnings)
                .map(text -> advertisable(key, text));
    }

    private static String family(String address) {
        return IpAddresses.isV4(address) ? "ipv4" : "ipv6";
    }

    private static String advertisable(String key, String text) {
        String address = ip(key, text);
        throwIf(IpAddresses.isAny(address), "Advertise address cannot be 0.0.0.0, :: or [::]");
        return address;
    }

    /**
     * Validates an IP address and returns its canonical form. The canonical form is required because other agents
     * compare addresses as strings.
     */
    private static String ip(String key, String text) {
        String address = IpAddresses.withoutBrackets(text);
        throwIf(!IpAddresses.isIp(address), "%s: \"%s\" is not an IP address", key, text);
        return IpAddresses.shortest(InetAddress.ofLiteral(address));
    }

    private String expanded(String key, String text) {
        return AddressTemplate.expand(key, text, hostDefaults);
    }
}
