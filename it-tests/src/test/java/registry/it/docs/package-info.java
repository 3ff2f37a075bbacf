/** Generates the reference pages, and checks the documentation, OpenAPI document and alerts against the product. */
@NullMarked
package registry.it.docs;

import org.jspecify.annotations.NullMarked;
