/**
 * The code that only the native executable needs. No other module depends on this one; see
 * {@code docs/internals/native.md}.
 */
@NullMarked
package registry.nativeimage;

import org.jspecify.annotations.NullMarked;
