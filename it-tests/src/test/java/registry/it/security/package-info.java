/** Tests of ACLs, TLS and the authentication of peers. */
@NullMarked
package registry.it.security;

import org.jspecify.annotations.NullMarked;
