package registry.server.raft;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.common.os.SignalHandler;

class JraftSignalsTest {
    /**
     * JRaft's SIGUSR2 handler must not stay installed. Profilers send SIGUSR2 to take samples, and the handler would
     * write files into the working directory for each sample.
     */
    @Test
    @Tag("verify")
    void loadingJraftDoesNotReplaceSigusr2Handler() throws ReflectiveOperationException {
        JraftOptions.load();

        Object installed = SignalHandler.replace("USR2", null);
        SignalHandler.replace("USR2", installed);

        assertThat(installed.getClass().getName()).doesNotContain("jraft");
    }
}
