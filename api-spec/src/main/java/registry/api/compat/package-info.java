/** Reproduces the behavior of Go's parsers and encoders where Consul clients can observe it. */
@NullMarked
package registry.api.compat;

import org.jspecify.annotations.NullMarked;
