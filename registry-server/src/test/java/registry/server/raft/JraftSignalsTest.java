package registry.server.raft;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import registry.common.os.SignalHandler;

class JraftSignalsTest {
    /**
     * With JRaft's handler installed, a profiler's sampling signals made an agent write hundreds of
     * files into its working directory.
     */
    @Test
    void loadingJraftDoesNotReplaceSigusr2Handler() throws ReflectiveOperationException {
        JraftOptions.load();

        Object installed = SignalHandler.replace("USR2", null);
        SignalHandler.replace("USR2", installed);

        assertThat(installed.getClass().getName()).doesNotContain("jraft");
    }
}
