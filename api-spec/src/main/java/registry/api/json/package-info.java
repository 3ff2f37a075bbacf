/** The JSON mapping of the API's records. */
@NullMarked
package registry.api.json;

import org.jspecify.annotations.NullMarked;
