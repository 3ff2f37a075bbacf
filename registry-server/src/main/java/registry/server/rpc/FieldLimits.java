package registry.server.rpc;

import java.lang.reflect.Method;
import java.lang.reflect.RecordComponent;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.api.KvWrite;
import registry.api.Txn;
import registry.api.json.ConsulNamingStrategy;
import registry.rpc.RequestLimits;
import tools.jackson.databind.JsonNode;

/**
 * The size limits on the data that a request stores. The check visits every field of a record by reflection, so it
 * covers new fields and commands automatically.
 *
 * <p>The limits never apply to log replay, snapshot restore, import or ACL replication. Operations that only read or
 * delete are exempt, so data that exceeds a limit can still be removed.
 */
public final class FieldLimits {
    /**
     * The maximum length of map keys and strings, in characters. The fields in {@code LONG_FIELDS} and
     * {@code TEXT_FIELDS} have higher limits for their values.
     */
    public static final int MAX_NAME_LENGTH = 4 << 10;

    /** The maximum number of elements in a list or map. */
    public static final int MAX_ELEMENTS = 4 << 10;

    static final int MAX_LONG_FIELD_LENGTH = 32 << 10;
    static final int MAX_TEXT_LENGTH = 1 << 20;

    /**
     * The maximum total length of a service's tags, in characters. The limit is needed because every check of the
     * service repeats the tags.
     */
    static final int MAX_TAGS_LENGTH = 128 << 10;

    /**
     * The maximum nesting depth of free-form JSON. The limit leaves room for the objects and arrays that enclose this
     * JSON in a response.
     */
    static final int MAX_JSON_DEPTH = 32;

    private static final Set<String> LONG_FIELDS = Set.of(
            "Key",
            "Tags",
            "ServiceTags",
            "Meta",
            "NodeMeta",
            "Proxy",
            "Connect",
            "HTTP",
            "Header",
            "JWKSCACert",
            "ScriptArgs");
    private static final Set<String> TEXT_FIELDS = Set.of("Output", "Notes", "Body", "Description", "Rules");

    private record Field(String name, Method accessor, int maxLength) {
        static Field of(RecordComponent component) {
            String name = ConsulNamingStrategy.of(component);
            int maxLength = TEXT_FIELDS.contains(name)
                    ? MAX_TEXT_LENGTH
                    : LONG_FIELDS.contains(name) ? MAX_LONG_FIELD_LENGTH : MAX_NAME_LENGTH;
            Method accessor = component.getAccessor();
            // Disable the reflection access check, which costs as much as calling the accessor.
            accessor.setAccessible(true);
            return new Field(name, accessor, maxLength);
        }

        @Nullable
        Object valueIn(Record record) {
            try {
                return accessor.invoke(record);
            } catch (ReflectiveOperationException e) {
                throw new IllegalStateException(e);
            }
        }
    }

    private static final ClassValue<List<Field>> FIELDS = new ClassValue<>() {
        @Override
        protected List<Field> computeValue(Class<?> type) {
            return Stream.of(type.getRecordComponents())
                    .filter(component -> mayContainText(component.getType()))
                    .map(Field::of)
                    .toList();
        }
    };

    private FieldLimits() {}

    private static boolean mayContainText(Class<?> type) {
        return !type.isPrimitive() && !type.isEnum() && type != byte[].class;
    }

    /** Returns a proposer that checks each command before it passes the command to {@code next}. */
    public static Proposer enforcedOn(Proposer next) {
        return next.checkedBy(op -> check((Record) op));
    }

    /**
     * Checks all fields of a record against the limits, including nested values. Deletions and transaction operations
     * that store nothing are not checked. The record class must be public.
     *
     * @throws ApiException of kind {@code BAD_REQUEST} if a field exceeds its limit. The message names the field and
     *     the limit.
     */
    public static void check(Record record) {
        if (storesNothing(record)) {
            return;
        }
        for (Field field : FIELDS.get(record.getClass())) {
            check(field, field.valueIn(record));
        }
    }

    private static boolean storesNothing(Record record) {
        return switch (record) {
            case CatalogDeregistration _ -> true;
            case KvWrite write -> write.verb().isDelete();
            case Txn.Kv kv -> onlyReadsOrDeletes(kv.verb());
            case Txn.NodeOp node -> onlyReadsOrDeletes(node.verb());
            case Txn.ServiceOp service -> onlyReadsOrDeletes(service.verb());
            case Txn.CheckOp check -> onlyReadsOrDeletes(check.verb());
            default -> false;
        };
    }

    private static boolean onlyReadsOrDeletes(String verb) {
        return verb.startsWith("get") || verb.startsWith("check") || verb.startsWith("delete");
    }

    private static void check(Field field, @Nullable Object value) {
        switch (value) {
            case String text -> RequestLimits.checkLength(field.name(), text, field.maxLength());
            case Record record -> check(record);
            case JsonNode json -> checkJson(field, json, 0);
            case Collection<?> elements -> {
                checkCount(field, elements.size());
                elements.forEach(element -> check(field, element));
                if (field.name().equals("Tags")) {
                    checkTags(elements);
                }
            }
            case Map<?, ?> map -> {
                checkCount(field, map.size());
                map.forEach((key, element) -> {
                    checkKey(field, key.toString());
                    check(field, element);
                });
            }
            case null, default -> {}
        }
    }

    private static void checkJson(Field field, JsonNode json, int depth) {
        if (depth > MAX_JSON_DEPTH) {
            throw ApiException.badRequest("Invalid %s: nested more than %d levels deep", field.name(), MAX_JSON_DEPTH);
        }
        check(field, json.stringValue(null));
        checkCount(field, json.size());
        json.propertyNames().forEach(key -> checkKey(field, key));
        json.forEach(child -> checkJson(field, child, depth + 1));
    }

    private static void checkKey(Field field, String key) {
        RequestLimits.checkLength("key in " + field.name(), key, MAX_NAME_LENGTH);
    }

    private static void checkCount(Field field, int count) {
        if (count > MAX_ELEMENTS) {
            throw ApiException.badRequest("Invalid %s: too many elements (%d > %d)", field.name(), count, MAX_ELEMENTS);
        }
    }

    private static void checkTags(Collection<?> tags) {
        long length = tags.stream().mapToLong(tag -> tag.toString().length()).sum();
        if (length > MAX_TAGS_LENGTH) {
            throw ApiException.badRequest(
                    "Invalid Tags: too long in total (%d > %d characters)", length, MAX_TAGS_LENGTH);
        }
    }
}
