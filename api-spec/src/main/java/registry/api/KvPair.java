package registry.api;

import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.annotation.JsonDeserialize;
import com.fasterxml.jackson.databind.annotation.JsonSerialize;
import java.io.IOException;
import org.jspecify.annotations.Nullable;
import registry.api.json.UnsignedLongJson;

/**
 * A key and its value; {@code value} is null when empty, {@code flags} an unsigned 64-bit number.
 */
@JsonSerialize(using = KvPair.Writer.class)
public record KvPair(
        long lockIndex,
        String key,
        @JsonDeserialize(using = UnsignedLongJson.Reader.class) long flags,
        byte @Nullable [] value,
        @Nullable String session,
        long createIndex,
        long modifyIndex) {
    public KvPair withoutValue() {
        return new KvPair(lockIndex, key, flags, null, session, createIndex, modifyIndex);
    }

    /** The same without a session that holds it, changed at this index. */
    public KvPair released(long modified) {
        return new KvPair(lockIndex, key, flags, value, null, createIndex, modified);
    }

    /** By reflection it takes twice as long, and a tree may have thousands. */
    static final class Writer extends JsonSerializer<KvPair> {
        @Override
        public void serialize(KvPair pair, JsonGenerator out, SerializerProvider provider)
                throws IOException {
            out.writeStartObject();
            out.writeNumberField("LockIndex", pair.lockIndex);
            out.writeStringField("Key", pair.key);
            out.writeFieldName("Flags");
            UnsignedLongJson.write(pair.flags, out);
            if (pair.value == null) {
                out.writeNullField("Value");
            } else {
                out.writeBinaryField("Value", pair.value);
            }
            if (pair.session != null && !pair.session.isEmpty()) {
                out.writeStringField("Session", pair.session);
            }
            out.writeNumberField("CreateIndex", pair.createIndex);
            out.writeNumberField("ModifyIndex", pair.modifyIndex);
            out.writeEndObject();
        }
    }
}
