/** TLS configuration for servers and clients, with certificates, keys and CAs from PEM files. */
@NullMarked
package registry.common.tls;

import org.jspecify.annotations.NullMarked;
