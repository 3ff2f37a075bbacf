/** Tests that attack an agent with malformed, oversized or excessive requests. */
@NullMarked
package registry.it.hostile;

import org.jspecify.annotations.NullMarked;
