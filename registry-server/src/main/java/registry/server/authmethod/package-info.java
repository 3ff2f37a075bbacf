/** JWT auth methods, binding rules, login and logout. */
@NullMarked
package registry.server.authmethod;

import org.jspecify.annotations.NullMarked;
