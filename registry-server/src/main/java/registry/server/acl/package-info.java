/** ACL tokens, policies and roles, and their replication between datacenters. */
@NullMarked
package registry.server.acl;

import org.jspecify.annotations.NullMarked;
