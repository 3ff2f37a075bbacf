/** Tests that run the commands of the tutorials and guides. */
@NullMarked
package registry.it.guides;

import org.jspecify.annotations.NullMarked;
