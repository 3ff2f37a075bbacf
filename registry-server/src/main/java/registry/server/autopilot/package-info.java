/** How servers find each other, found a cluster once, and keep its voters right. */
@NullMarked
package registry.server.autopilot;

import org.jspecify.annotations.NullMarked;
