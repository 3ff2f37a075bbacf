/** Quotas, rate limits and fair scheduling that keep one client from exhausting a process. */
@org.jspecify.annotations.NullMarked
package registry.common.limit;
