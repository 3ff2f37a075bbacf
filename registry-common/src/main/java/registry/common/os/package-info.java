/** Operating system helpers: durable and private files, signals, process limits and heap usage. */
@org.jspecify.annotations.NullMarked
package registry.common.os;
