package registry.server.authmethod;

import registry.api.ApiException;

/** A factory for the "Permission denied" errors that login and logout return. */
final class Denials {
    private Denials() {}

    /**
     * Returns a 403 error.
     *
     * @param reason the reason for the denial. It is shown to unauthenticated clients, so it must not contain the
     *     expected issuer, audiences or key URL.
     */
    static ApiException of(String reason) {
        return new ApiException(ApiException.Kind.FORBIDDEN, "Permission denied: " + reason);
    }
}
