package registry.server.raft;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.core.NodeImpl;
import java.io.IOException;
import java.io.InputStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ProposalTest {
    /** These messages decide whether a write is retried, and a JRaft upgrade could change them. */
    @ParameterizedTest
    @ValueSource(strings = {Proposal.TRANSFERRING, Proposal.NOT_LEADER, Proposal.STALE_TERM_PREFIX})
    void jraftContainsRecognizedMessage(String message) throws IOException {
        try (InputStream code = NodeImpl.class.getResourceAsStream("NodeImpl.class")) {
            String constants = new String(code.readAllBytes(), ISO_8859_1);
            assertThat(constants.contains(message)).as(message).isTrue();
        }
    }
}
