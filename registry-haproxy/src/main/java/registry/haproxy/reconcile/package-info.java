/** Brings HAProxy from what it serves to what it should serve, and reports it. */
@NullMarked
package registry.haproxy.reconcile;

import org.jspecify.annotations.NullMarked;
