package registry.rpc.encryption;

import java.io.IOException;

/** The other end of a connection does not let this node in, or is not let in. */
public class HandshakeRejectedException extends IOException {
    private static final long serialVersionUID = 1L;

    public HandshakeRejectedException(String why) {
        super(why);
    }
}
