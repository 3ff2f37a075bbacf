/**
 * Access control: rights, the rules that give them, and what a token may do. No input or output.
 */
@NullMarked
package registry.server.acl.policy;

import org.jspecify.annotations.NullMarked;
