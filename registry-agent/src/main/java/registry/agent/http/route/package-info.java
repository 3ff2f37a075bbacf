/** The types that route handlers use: requests, the route table, and ACL requirements. */
@NullMarked
package registry.agent.http.route;

import org.jspecify.annotations.NullMarked;
