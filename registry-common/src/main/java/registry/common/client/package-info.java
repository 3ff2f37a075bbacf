/** A minimal client for the HTTP API, and the factory of the JDK's HTTP clients. */
@NullMarked
package registry.common.client;

import org.jspecify.annotations.NullMarked;
