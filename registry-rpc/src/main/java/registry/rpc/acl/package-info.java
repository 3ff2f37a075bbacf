/**
 * ACL rules and their evaluation, which servers and client agents both perform. The server module
 * stores tokens, policies and roles.
 */
@NullMarked
package registry.rpc.acl;

import org.jspecify.annotations.NullMarked;
