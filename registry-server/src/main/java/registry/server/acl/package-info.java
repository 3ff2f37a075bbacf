/** Tokens, policies and roles of access control. */
@NullMarked
package registry.server.acl;

import org.jspecify.annotations.NullMarked;
