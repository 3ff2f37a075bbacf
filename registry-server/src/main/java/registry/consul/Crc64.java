package registry.consul;

import java.io.IOException;
import java.io.InputStream;

/** The checksum of Consul's Raft snapshots: CRC-64 with the reversed ECMA-182 polynomial, as in Go's hash/crc64. */
final class Crc64 {
    private static final long POLYNOMIAL = 0xC96C5795D7870F42L;
    private static final long[] TABLE = new long[256];

    static {
        for (int i = 0; i < TABLE.length; i++) {
            long sum = i;
            for (int bit = 0; bit < 8; bit++) {
                sum = (sum & 1) == 0 ? sum >>> 1 : (sum >>> 1) ^ POLYNOMIAL;
            }
            TABLE[i] = sum;
        }
    }

    private Crc64() {}

    static long of(InputStream in) throws IOException {
        var buffer = new byte[1 << 16];
        long sum = -1;
        for (int read = in.read(buffer); read >= 0; read = in.read(buffer)) {
            for (int i = 0; i < read; i++) {
                sum = TABLE[(int) (sum ^ buffer[i]) & 0xff] ^ (sum >>> 8);
            }
        }
        return ~sum;
    }
}
