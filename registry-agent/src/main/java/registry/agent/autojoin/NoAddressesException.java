package registry.agent.autojoin;

import java.io.IOException;

/** A lookup that succeeded, but whose result is empty. */
public final class NoAddressesException extends IOException {
    private static final long serialVersionUID = 1L;

    NoAddressesException() {
        super("found no addresses");
    }
}
