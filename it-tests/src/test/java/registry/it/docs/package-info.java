/** Generates the reference pages in {@code docs/reference} and checks them against the product. */
@NullMarked
package registry.it.docs;

import org.jspecify.annotations.NullMarked;
