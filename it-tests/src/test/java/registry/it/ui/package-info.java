/** Tests of the web UI in a browser. */
@NullMarked
package registry.it.ui;

import org.jspecify.annotations.NullMarked;
