/** General-purpose caches, digests and byte array helpers. */
@org.jspecify.annotations.NullMarked
package registry.common.util;
