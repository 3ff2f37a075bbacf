package registry.common.encryption;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.lang.reflect.Field;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class DatagramCipherTest {
    private static final String ONE = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final String TWO = "i0P+gFTkLPg0h53eNYjydg==";
    private static final byte[] HEARTBEAT = {'R', 'G', 'F', '1', 0, 1, 2, 3};

    private static Keyring keyring(String... keys) throws IOException {
        Keyring ring = Keyring.open(new Keyring.Config(keys[0], true, true, true, false, true, List.of()), null);
        for (String key : keys) {
            ring.install(key);
        }
        return ring;
    }

    @Test
    void eachReceiverAcceptsDatagramOnce() throws IOException {
        byte[] sealed = new DatagramCipher(keyring(ONE)).seal(HEARTBEAT);
        assertThat(sealed).hasSize(HEARTBEAT.length + DatagramCipher.OVERHEAD);
        assertThat(new String(sealed, ISO_8859_1)).doesNotContain(new String(HEARTBEAT, ISO_8859_1));
        for (int i = 0; i < 2; i++) {
            var receiver = new DatagramCipher(keyring(ONE));
            assertThat(receiver.open(sealed, sealed.length)).isEqualTo(HEARTBEAT);
            assertThat(receiver.open(sealed, sealed.length))
                    .as("replayed datagram")
                    .isNull();
        }
    }

    /** Without replay protection, an attacker could keep a dead member alive by resending its old heartbeats. */
    @Test
    @SuppressWarnings("ReferenceEquality")
    void rejectsDatagramOutsideReplayWindow() throws IOException {
        var sender = new DatagramCipher(keyring(ONE));
        var receiver = new DatagramCipher(keyring(ONE));
        byte[] heldBack = sender.seal(HEARTBEAT);
        List<byte[]> later = new ArrayList<>();
        for (int i = 0; i < 64; i++) {
            later.add(sender.seal(HEARTBEAT));
        }
        byte[] overtaken = later.get(62);
        for (byte[] one : later) {
            if (one != overtaken) {
                assertThat(receiver.open(one, one.length)).isNotNull();
            }
        }
        assertThat(receiver.open(overtaken, overtaken.length))
                .as("within the replay window")
                .isNotNull();
        assertThat(receiver.open(heldBack, heldBack.length))
                .as("outside the replay window")
                .isNull();
    }

    @Test
    void acceptsEachDatagramOnceInAnyOrderWithinTheWindow() throws IOException {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        var sender = new DatagramCipher(keyring(ONE));
        var receiver = new DatagramCipher(keyring(ONE));
        List<byte[]> sent = new ArrayList<>();
        for (int round = 0; round < 4; round++) {
            var batch = new ArrayList<>(
                    Stream.generate(() -> sender.seal(HEARTBEAT)).limit(64).toList());
            Collections.shuffle(batch, random);
            sent.addAll(batch);

            assertThat(batch).as("seed %d", seed).allMatch(each -> receiver.open(each, each.length) != null);
            assertThat(sent).as("seed %d", seed).allMatch(each -> receiver.open(each, each.length) == null);
        }
    }

    @Test
    void revertedSenderRepeatsNoNonceAndIsHeardAfterRenewal() throws Exception {
        var nanos = new AtomicLong();
        var sender = new DatagramCipher(keyring(ONE), nanos::get);
        var receiver = new DatagramCipher(keyring(ONE));
        long snapshotNanos = Duration.ofMinutes(1).toNanos();
        Set<String> headers = new HashSet<>();
        for (int second = 0; second < 100; second++) {
            nanos.set(snapshotNanos + Duration.ofSeconds(second).toNanos());
            byte[] sealed = sender.seal(HEARTBEAT);
            headers.add(header(sealed));
            receiver.open(sealed, sealed.length);
        }

        nanos.set(snapshotNanos + 1_000);
        ((AtomicLong) field(field(sender, "local"), "lastSequence")).set(0);
        byte[] reverted = sender.seal(HEARTBEAT);
        assertThat(headers).doesNotContain(header(reverted));
        assertThat(receiver.open(reverted, reverted.length)).isNull();

        sender.renewSenderId();
        byte[] renewed = sender.seal(HEARTBEAT);
        assertThat(receiver.open(renewed, renewed.length)).isEqualTo(HEARTBEAT);
        Object recent = field(sender, "local");
        sender.renewSenderId();
        assertThat(field(sender, "local")).as("renewals are rate-limited").isSameAs(recent);
    }

    private static String header(byte[] sealed) {
        return new String(sealed, 0, DatagramCipher.OVERHEAD - Aead.TAG_BYTES, ISO_8859_1);
    }

    private static Object field(Object owner, String name) throws ReflectiveOperationException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(owner);
    }

    @Test
    void rejectsModifiedOrTruncatedDatagram() throws IOException {
        var receiver = new DatagramCipher(keyring(ONE));
        byte[] sealed = new DatagramCipher(keyring(ONE)).seal(HEARTBEAT);
        for (int bit = 0; bit < sealed.length * 8; bit++) {
            byte[] forged = sealed.clone();
            forged[bit / 8] ^= (byte) (1 << bit % 8);
            assertThat(receiver.open(forged, forged.length)).as("bit %d", bit).isNull();
        }
        for (int length = 0; length < sealed.length; length++) {
            assertThat(receiver.open(sealed, length))
                    .as("truncated to %d bytes", length)
                    .isNull();
        }
        assertThat(receiver.open(sealed, sealed.length)).isEqualTo(HEARTBEAT);
    }

    @Test
    void rejectsPlaintextUnknownKeyReflectedAndRandomDatagrams() throws IOException {
        var receiver = new DatagramCipher(keyring(ONE));
        assertThat(receiver.open(HEARTBEAT, HEARTBEAT.length)).isNull();
        byte[] foreign = new DatagramCipher(keyring(TWO)).seal(HEARTBEAT);
        assertThat(receiver.open(foreign, foreign.length)).isNull();
        byte[] reflected = receiver.seal(HEARTBEAT);
        assertThat(receiver.open(reflected, reflected.length)).as("reflected").isNull();
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        for (int i = 0; i < 1_000; i++) {
            byte[] junk = new byte[random.nextInt(130)];
            random.nextBytes(junk);
            assertThat(receiver.open(junk, junk.length)).as("seed %d", seed).isNull();
        }
    }

    @Test
    void decryptsOnlyWithInstalledKeys() throws IOException {
        Keyring old = keyring(ONE);
        Keyring both = keyring(ONE, TWO);
        var sender = new DatagramCipher(both);
        var receiver = new DatagramCipher(old);
        both.use(TWO);
        byte[] early = sender.seal(HEARTBEAT);
        assertThat(receiver.open(early, early.length)).isNull();
        old.install(TWO);
        assertThat(receiver.open(early, early.length)).isEqualTo(HEARTBEAT);
        old.use(TWO);
        old.remove(ONE);
        byte[] late = new DatagramCipher(keyring(ONE)).seal(HEARTBEAT);
        assertThat(receiver.open(late, late.length)).isNull();
    }

    @Test
    void acceptsPlaintextAndCiphertextWhenVerificationIsOff() throws IOException {
        Keyring lenient = Keyring.open(new Keyring.Config(ONE, false, true, false, false, true, List.of()), null);
        var member = new DatagramCipher(lenient);
        assertThat(member.seal(HEARTBEAT)).isEqualTo(HEARTBEAT);
        assertThat(member.open(HEARTBEAT, HEARTBEAT.length)).isEqualTo(HEARTBEAT);
        byte[] sealed = new DatagramCipher(keyring(ONE)).seal(HEARTBEAT);
        assertThat(member.open(sealed, sealed.length)).isEqualTo(HEARTBEAT);
    }
}
