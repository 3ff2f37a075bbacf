/** Tests of upgrades, rollbacks and the rolling replacement of hosts and credentials. */
@NullMarked
package registry.it.upgrade;

import org.jspecify.annotations.NullMarked;
