package registry.api;

import static com.fasterxml.jackson.core.JsonGenerator.Feature.FLUSH_PASSED_TO_STREAM;

import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.annotation.JsonDeserialize;
import com.fasterxml.jackson.databind.annotation.JsonSerialize;
import java.io.IOException;
import java.io.OutputStream;
import java.util.Arrays;
import java.util.Base64;
import org.jspecify.annotations.Nullable;
import registry.api.json.UnsignedLongJson;

/**
 * An entry of the key-value store. {@code value} is null if the value is empty. {@code flags} is an unsigned 64-bit
 * number.
 */
@JsonSerialize(using = KvPair.Writer.class)
public record KvPair(
        long lockIndex,
        String key,

        @JsonDeserialize(using = UnsignedLongJson.Reader.class)
        long flags,

        byte @Nullable [] value,
        @Nullable String session,
        long createIndex,
        long modifyIndex) {
    public KvPair withoutValue() {
        return new KvPair(lockIndex, key, flags, null, session, createIndex, modifyIndex);
    }

    /** Returns a copy that is not locked by a session and has the given modify index. */
    public KvPair released(long modified) {
        return new KvPair(lockIndex, key, flags, value, null, createIndex, modified);
    }

    /**
     * A hand-written serializer. It is twice as fast as reflection, which matters for recursive reads of thousands of
     * keys.
     */
    static final class Writer extends JsonSerializer<KvPair> {
        /** A multiple of three, which Base64 encodes without padding. */
        private static final int SLICE_BYTES = 6_000;

        /** The two Base64 characters of each 12-bit number. The first is in the low byte. */
        private static final char[] CHARACTER_PAIRS = new char[1 << 12];

        static {
            String alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
            for (int i = 0; i < CHARACTER_PAIRS.length; i++) {
                CHARACTER_PAIRS[i] = (char) (alphabet.charAt(i / 64) | (alphabet.charAt(i % 64) << 8));
            }
        }

        @Override
        public void serialize(KvPair pair, JsonGenerator out, SerializerProvider provider) throws IOException {
            out.writeStartObject();
            out.writeNumberField("LockIndex", pair.lockIndex);
            out.writeStringField("Key", pair.key);
            out.writeFieldName("Flags");
            UnsignedLongJson.write(pair.flags, out);
            if (pair.value == null) {
                out.writeNullField("Value");
            } else {
                out.writeFieldName("Value");
                writeBase64(pair.value, out);
            }
            if (pair.session != null && !pair.session.isEmpty()) {
                out.writeStringField("Session", pair.session);
            }
            out.writeNumberField("CreateIndex", pair.createIndex);
            out.writeNumberField("ModifyIndex", pair.modifyIndex);
            out.writeEndObject();
        }

        /**
         * Writes the same bytes as {@link JsonGenerator#writeBinary(byte[])}, but faster (see ADR 4). Encoding in
         * slices keeps a slow client from retaining a copy of the value.
         */
        private static void writeBase64(byte[] value, JsonGenerator out) throws IOException {
            if (value.length <= SLICE_BYTES || !(out.getOutputTarget() instanceof OutputStream stream)) {
                out.writeBinary(value);
                return;
            }
            out.writeRawValue("\"");
            boolean flushesStream = out.isEnabled(FLUSH_PASSED_TO_STREAM);
            out.disable(FLUSH_PASSED_TO_STREAM).flush();
            out.configure(FLUSH_PASSED_TO_STREAM, flushesStream);

            var encoded = new byte[SLICE_BYTES / 3 * 4];
            int from = 0;
            for (; from + SLICE_BYTES < value.length; from += SLICE_BYTES) {
                encodeSlice(value, from, encoded);
                stream.write(encoded);
            }
            stream.write(Base64.getEncoder().encode(Arrays.copyOfRange(value, from, value.length)));
            out.writeRaw('"');
        }

        /**
         * Fills {@code encoded}. The loop avoids {@code ByteBuffer}, whose methods C2 may not inline after they were
         * compiled early from the AOT cache. See docs/internals/performance.md#early-compilation.
         */
        private static void encodeSlice(byte[] value, int from, byte[] encoded) {
            for (int in = from, out = 0; out < encoded.length; in += 3, out += 4) {
                int bits = ((value[in] & 0xFF) << 16) | ((value[in + 1] & 0xFF) << 8) | (value[in + 2] & 0xFF);
                int characters = CHARACTER_PAIRS[bits >>> 12] | (CHARACTER_PAIRS[bits & 0xFFF] << 16);
                encoded[out] = (byte) characters;
                encoded[out + 1] = (byte) (characters >> 8);
                encoded[out + 2] = (byte) (characters >> 16);
                encoded[out + 3] = (byte) (characters >> 24);
            }
        }
    }
}
