/**
 * Quotas, rate limits and fair scheduling. They keep a single client from exhausting the memory, connections or CPU of
 * the process.
 */
@org.jspecify.annotations.NullMarked
package registry.common.limit;
