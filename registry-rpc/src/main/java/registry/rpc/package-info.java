/** The client side of RPC on port 8300: request and response types, their encoding, and retries. */
@org.jspecify.annotations.NullMarked
package registry.rpc;
