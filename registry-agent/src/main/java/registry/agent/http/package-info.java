/**
 * The HTTP API server and its middleware, built on Jetty and Javalin. See {@link registry.agent.http.HttpApi} for the
 * request pipeline.
 */
@NullMarked
package registry.agent.http;

import org.jspecify.annotations.NullMarked;
