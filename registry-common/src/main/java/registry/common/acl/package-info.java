/**
 * ACL rules and their evaluation. Both servers and client agents evaluate rules. Tokens, policies and roles are stored
 * by the server module.
 */
@NullMarked
package registry.common.acl;

import org.jspecify.annotations.NullMarked;
