package registry.api.json;

import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.JsonDeserializer;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.SerializerProvider;
import java.io.IOException;
import java.math.BigInteger;

/**
 * JSON serialization of unsigned 64-bit integers that are stored in a {@code long}. Values of 2⁶³ and above are
 * negative in Java, but positive in JSON.
 */
public final class UnsignedLongJson {
    private UnsignedLongJson() {}

    public static final class Writer extends JsonSerializer<Long> {
        @Override
        public void serialize(Long value, JsonGenerator out, SerializerProvider p) throws IOException {
            write(value, out);
        }
    }

    public static void write(long value, JsonGenerator out) throws IOException {
        if (value >= 0) {
            out.writeNumber(value);
        } else {
            out.writeNumber(new BigInteger(Long.toUnsignedString(value)));
        }
    }

    public static final class Reader extends JsonDeserializer<Long> {
        @Override
        public Long deserialize(JsonParser in, DeserializationContext context) throws IOException {
            if (in.currentToken() != JsonToken.VALUE_NUMBER_INT) {
                return (Long) context.handleUnexpectedToken(Long.class, in);
            }
            BigInteger value = in.getBigIntegerValue();
            if (value.signum() < 0 || value.bitLength() > 64) {
                return (Long) context.handleWeirdNumberValue(Long.class, value, "expected an unsigned 64-bit integer");
            }
            return value.longValue();
        }

        @Override
        public Long getNullValue(DeserializationContext context) {
            return 0L;
        }
    }
}
