/** TLS with certificates, keys and authorities from PEM files, for servers and clients. */
@NullMarked
package registry.common.tls;

import org.jspecify.annotations.NullMarked;
