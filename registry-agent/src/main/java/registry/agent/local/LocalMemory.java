package registry.agent.local;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import registry.agent.check.CheckDefinition;
import registry.agent.check.CheckScheduler;
import registry.agent.config.ServiceDefinition;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.api.json.Strings;
import registry.common.limit.MemoryPool;
import registry.common.os.HeapMonitor;

/**
 * The admission control for services and checks. A check is charged for its largest possible output
 * when it is registered. Results therefore never need admission, and an agent with the same heap
 * can always load the registrations that it has accepted.
 *
 * @param maxBytes see {@link MemoryPool#localStateSize}
 */
record LocalMemory(LocalTables tables, CheckScheduler scheduler, long maxBytes) {

    /** The room in a check's output for the text around the response, such as the URL. */
    static final int OUTPUT_MARGIN_CHARS = 512;

    /** The length up to which a maintenance reason is accepted even if the memory is exhausted. */
    private static final int SHORT_REASON_CHARS = 512;

    /** The memory of an entry without its definition: views, table nodes, and a thread or timer. */
    private static final int ENTRY_BYTES = 3 << 10;

    /** The agent keeps its own version of a definition or an output, and the catalog's version. */
    private static final int COPIES = 2;

    private static final int JSON_NODE_BYTES = 48;

    /**
     * Rejects a registration that would exceed the limit, unless it needs no more memory than the
     * definitions that it replaces. The caller holds the lock of the tables.
     *
     * @param service the service to register, or null to register only checks
     * @throws ApiException REFUSED if there is not enough memory
     */
    void admit(@Nullable ServiceDefinition service, List<CheckDefinition> checks) {
        admitWithFinalIds(service, checks.stream().map(tables::withUniqueId).toList());
    }

    private void admitWithFinalIds(
            @Nullable ServiceDefinition service, List<CheckDefinition> checks) {
        long growth = 0;
        if (service != null) {
            LocalService old = tables.serviceEntry(service.id());
            growth += serviceBytes(service) - (old == null ? 0 : bytes(old));
        }
        Set<LocalCheck> replaced = new HashSet<>();
        for (CheckDefinition check : checks) {
            growth += checkBytes(check);
            LocalCheck old = tables.checkEntry(check.id());
            if (old != null) {
                replaced.add(old);
            }
        }
        growth -= replaced.stream().mapToLong(this::bytes).sum();
        if (growth > 0 && (usedBytes() + growth > maxBytes || MemoryPool.isHeapNearlyFull(0))) {
            throw ApiException.rejected(
                    "cannot register more services or checks: not enough heap memory; deregister "
                            + "unused ones, lower check_output_max_size, or restart the agent with %s",
                    HeapMonitor.setting(2 * HeapMonitor.ofProcess().max()));
        }
    }

    /** Admits a maintenance check like {@link #admit} if its reason is unusually long. */
    void admitMaintenance(CheckDefinition check) {
        if (check.notes().length() > SHORT_REASON_CHARS) {
            admitWithFinalIds(null, List.of(check));
        }
    }

    private long usedBytes() {
        return tables.allServices().stream().mapToLong(this::bytes).sum()
                + tables.allChecks().stream().mapToLong(this::bytes).sum();
    }

    private long bytes(LocalService service) {
        if (service.memoryBytes == 0) {
            service.memoryBytes = serviceBytes(service.definition);
        }
        return service.memoryBytes;
    }

    private long bytes(LocalCheck check) {
        if (check.memoryBytes == 0) {
            check.memoryBytes = checkBytes(check.definition);
        }
        return check.memoryBytes;
    }

    /** Includes a maintenance check with a short reason, and the embedded check definitions. */
    private static long serviceBytes(ServiceDefinition service) {
        return ENTRY_BYTES
                + definitionBytes(service.with(service.token(), List.of(), service.weights()))
                + service.checks().stream()
                        .mapToLong(check -> definitionBytes(check) - ENTRY_BYTES)
                        .sum();
    }

    private long checkBytes(CheckDefinition check) {
        long outputChars = (long) scheduler.outputMaxSize(check) + OUTPUT_MARGIN_CHARS;
        long outputBytes = check.type().isEmpty() ? 0 : COPIES * Character.BYTES * outputChars;
        return definitionBytes(check) + outputBytes + runBytes(check.type());
    }

    /** Returns the memory for the response that a running check is reading. */
    private static long runBytes(String type) {
        return switch (type) {
            case "", "ttl", "tcp" -> 0;
            case "grpc", "h2ping" -> 96 << 10;
            default -> 24 << 10;
        };
    }

    private static long definitionBytes(Object definition) {
        return ENTRY_BYTES + COPIES * treeBytes(Json.mapper().valueToTree(definition), false);
    }

    /**
     * Returns the size of a value.
     *
     * @param isNested false for the definition itself, whose field names and empty fields are
     *     shared
     */
    private static long treeBytes(JsonNode value, boolean isNested) {
        long bytes = JSON_NODE_BYTES + Strings.heapBytes(value.asText());
        for (Map.Entry<String, JsonNode> field : value.properties()) {
            if (isNested || !Json.isZero(field.getValue())) {
                bytes += Strings.heapBytes(field.getKey()) + treeBytes(field.getValue(), true);
            }
        }
        for (int i = 0; value.isArray() && i < value.size(); i++) {
            bytes += treeBytes(value.get(i), true);
        }
        return bytes;
    }
}
