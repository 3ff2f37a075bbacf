package registry.agent.config;

import static registry.agent.config.ConfigException.throwIf;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import registry.agent.config.AgentConfig.Dns;
import registry.agent.config.AgentConfig.Soa;
import registry.api.duration.GoDuration;
import registry.common.net.HostPort;
import registry.common.net.IpAddresses;

/** Converts the {@code dns_config} section, the domains and the recursors to the DNS configuration. */
record DnsBinder(Settings settings, Settings dns, HostDefaults hostDefaults, Consumer<String> warnings) {
    private static final Pattern DOMAIN = Pattern.compile("[a-z0-9_-]{1,63}(\\.[a-z0-9_-]{1,63}){0,7}");
    private static final int DNS_PORT = 53;

    Dns bind(List<String> addresses) {
        String domain = domain("domain");
        throwIf(domain.isEmpty(), "domain cannot be empty");
        Settings soa = dns.section("soa");
        return new Dns(
                addresses,
                domain,
                domain("alt_domain"),
                new Dns.Recursion(recursors(), randomRecursors(), dns.getDuration("recursor_timeout")),
                new Dns.Staleness(
                        dns.getBoolean("allow_stale"), dns.getDuration("max_stale"), dns.getBoolean("use_cache")),
                new Dns.Ttls(ttl("dns_config.node_ttl", dns.getDuration("node_ttl")), serviceTtl()),
                dns.getBoolean("only_passing"),
                new Dns.ResponseSize(
                        dns.getInt("udp_answer_limit"),
                        dns.getBoolean("enable_truncate"),
                        dns.getInt("a_record_limit"),
                        dns.getBoolean("disable_compression")),
                dns.getBoolean("enable_additional_node_meta_txt"),
                new Soa(soa.getInt("refresh"), soa.getInt("retry"), soa.getInt("expire"), soa.getInt("min_ttl")));
    }

    private boolean randomRecursors() {
        String strategy = dns.getString("recursor_strategy", "sequential");
        throwIf(
                !strategy.equals("sequential") && !strategy.equals("random"),
                "dns_config.recursor_strategy: \"%s\", expected \"sequential\" or \"random\"",
                strategy);
        return strategy.equals("random");
    }

    private String domain(String key) {
        String text = settings.getString(key).toLowerCase(Locale.ROOT);
        String domain = text.endsWith(".") ? text.substring(0, text.length() - 1) : text;
        throwIf(
                !domain.isEmpty() && !DOMAIN.matcher(domain).matches(),
                "%s: \"%s\" is not a valid domain name",
                key,
                text);
        return domain;
    }

    private List<InetSocketAddress> recursors() {
        var texts = new ArrayList<>(settings.getStrings("recursors"));
        String single = settings.getString("recursor");
        if (!single.isEmpty()) {
            texts.addFirst(single);
        }
        var all = new LinkedHashSet<InetSocketAddress>();
        for (String text : texts) {
            String expanded = AddressTemplate.expandOptional("recursors", text, hostDefaults, warnings)
                    .orElse("");
            for (String address : expanded.strip().split("\\s+", -1)) {
                if (!address.isEmpty()) {
                    recursor(address).ifPresent(all::add);
                }
            }
        }
        return List.copyOf(all);
    }

    /** Parses a recursor. A host name is resolved once, when the configuration is loaded. */
    private Optional<InetSocketAddress> recursor(String text) {
        try {
            HostPort hostPort = HostPort.parse(text, DNS_PORT);
            if (hostPort.port() > 0) {
                InetAddress address = IpAddresses.resolveTarget(hostPort.host()).getFirst();
                return Optional.of(new InetSocketAddress(address, hostPort.port()));
            }
        } catch (UnknownHostException e) {
            warnings.accept("recursors: \"%s\" has no effect: the name cannot be resolved".formatted(text));
            return Optional.empty();
        } catch (IOException e) {
            // Fall through to the error for an invalid address.
        }
        throw new ConfigException("recursors: \"%s\" is not a host with an optional port".formatted(text));
    }

    private SortedMap<String, Duration> serviceTtl() {
        var all = new TreeMap<String, Duration>();
        for (Map.Entry<String, String> entry : dns.getStringMap("service_ttl").entrySet()) {
            String key = "dns_config.service_ttl." + entry.getKey();
            Duration duration;
            try {
                duration = GoDuration.parse(entry.getValue());
            } catch (IllegalArgumentException e) {
                throw new ConfigException("%s: invalid duration \"%s\", expected a value such as \"10s\""
                        .formatted(key, entry.getValue()));
            }
            all.put(entry.getKey().toLowerCase(Locale.ROOT), ttl(key, duration));
        }
        return all;
    }

    private static Duration ttl(String key, Duration value) {
        throwIf(
                value.isNegative() || value.toSeconds() > Integer.MAX_VALUE,
                "%s: %s is out of range, expected a duration between 0s and %ds",
                key,
                GoDuration.format(value),
                Integer.MAX_VALUE);
        return value;
    }
}
