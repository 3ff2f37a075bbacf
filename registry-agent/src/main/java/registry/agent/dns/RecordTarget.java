package registry.agent.dns;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;
import org.xbill.DNS.AAAARecord;
import org.xbill.DNS.ARecord;
import org.xbill.DNS.CNAMERecord;
import org.xbill.DNS.DClass;
import org.xbill.DNS.Name;
import org.xbill.DNS.Record;
import org.xbill.DNS.Type;

/**
 * The target of a DNS name, which is either an IP address or a host name.
 *
 * @param ip the IP address, or null if the target is a host name
 * @param other an additional address of the other IP family, or null
 * @param host the host name, or null if the target is an IP address
 */
// Array components are safe here, because equals() is never called on this record.
@SuppressWarnings("ArrayRecordComponent")
record RecordTarget(
        byte @Nullable [] ip,
        byte @Nullable [] other,
        @Nullable Name host) {
    private static final int IPV4_BYTES = 4;
    private static final int MAX_TXT_STRING_BYTES = 255;
    private static final String VALUE_ONLY_PREFIX = "rfc1035-";

    /**
     * Creates a target from the address of a node or service. Returns null if the address is neither an IP address nor
     * a valid host name.
     *
     * @param tagged the tagged addresses, or null. If {@code address} is IPv4, the {@code lan_ipv6} or {@code wan_ipv6}
     *     entry supplies the target's IPv6 address. If it is IPv6, the {@code lan_ipv4} or {@code wan_ipv4} entry
     *     supplies the IPv4 address.
     * @param prefersWan whether the WAN entry takes precedence over the LAN entry. Otherwise, it is never used.
     */
    static @Nullable RecordTarget of(String address, @Nullable Map<String, String> tagged, boolean prefersWan) {
        byte[] ip = DnsNames.address(address);
        if (ip != null) {
            String family = ip.length == IPV4_BYTES ? "_ipv6" : "_ipv4";
            Map<String, String> taggedAddresses = tagged == null ? Map.of() : tagged;
            String lan = taggedAddresses.getOrDefault("lan" + family, "");
            String wan = taggedAddresses.getOrDefault("wan" + family, "");
            String other = prefersWan && !wan.isEmpty() ? wan : lan;
            return new RecordTarget(ip, DnsNames.address(other), null);
        }
        Name host = DnsNames.of(address);
        return host == null ? null : new RecordTarget(null, null, host);
    }

    /** Returns the IP address that answers a query of this DNS type, or null if there is none. */
    byte @Nullable [] ip(int type) {
        boolean v4 = ip != null && ip.length == IPV4_BYTES;
        return switch (type) {
            case Type.A -> v4 ? ip : other;
            case Type.AAAA -> v4 ? other : ip;
            case Type.ANY, Type.TXT -> ip;
            default -> null;
        };
    }

    /**
     * Returns a CNAME record if this target is a host name, and otherwise an A or AAAA record. Returns null if the
     * target has neither a host name nor an IP address that matches the query type. As in Consul, a TXT query also gets
     * an address record.
     */
    @Nullable
    Record record(Name name, int type, long ttl) {
        if (ip == null) {
            return host == null ? null : new CNAMERecord(name, DClass.IN, ttl, host);
        }
        byte[] matchingIp = ip(type);
        return matchingIp == null ? null : address(name, ttl, matchingIp);
    }

    static Record address(Name name, long ttl, byte[] ip) {
        return ip.length == IPV4_BYTES
                ? new ARecord(name, DClass.IN, ttl, ip)
                : new AAAARecord(name, DClass.IN, ttl, ip);
    }

    /**
     * Encodes node metadata as TXT records in the {@code key=value} format of RFC 1464. If a key starts with
     * {@code rfc1035-}, the record contains only the value.
     */
    static List<Record> txtRecords(Name name, long ttl, @Nullable SortedMap<String, String> meta) {
        if (meta == null) {
            return List.of();
        }
        var records = new ArrayList<Record>();
        meta.forEach((key, value) -> {
            String text = key.startsWith(VALUE_ONLY_PREFIX) ? value : escapeKey(key) + "=" + value;
            records.add(Record.newRecord(name, Type.TXT, DClass.IN, ttl, encodeTxtStrings(text)));
        });
        return records;
    }

    private static String escapeKey(String key) {
        return key.replace("`", "``").replace("=", "`=");
    }

    /** Splits text into length-prefixed strings of at most 255 bytes. */
    private static byte[] encodeTxtStrings(String text) {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        var data = new ByteArrayOutputStream();
        int offset = 0;
        do {
            int length = Math.min(MAX_TXT_STRING_BYTES, bytes.length - offset);
            data.write(length);
            data.write(bytes, offset, length);
            offset += length;
        } while (offset < bytes.length);
        return data.toByteArray();
    }
}
