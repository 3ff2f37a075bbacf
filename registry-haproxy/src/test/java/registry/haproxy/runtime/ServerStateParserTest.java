package registry.haproxy.runtime;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import java.io.IOException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.RecordingRuntimeApi;

class ServerStateParserTest {
    /** Each column has a different value, because most components of a slot have the same type. */
    @Test
    void readsEachColumnIntoItsComponent() throws IOException {
        String reply = """
                1
                # be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight \
                srv_iweight srv_time_since_last_change srv_check_status srv_agent_state srv_port \
                srv_check_state
                3 web 7 srv7 10.0.0.1 2 8 50 100 31 15 22 8080 71
                """;

        Slot slot = Slot.parse(reply).get("web").getFirst();

        assertThat(slot)
                .returns(3, Slot::backendId)
                .returns(7, Slot::id)
                .returns("srv7", Slot::name)
                .returns(2, Slot::operational)
                .returns(8, Slot::admin)
                .returns(50, Slot::weight)
                .returns(31L, Slot::sinceChange)
                .returns(15, Slot::checkStatus)
                .returns(true, Slot::isBeingChecked)
                .returns(22, Slot::agent);
        assertThat(slot.endpoint().addressText()).isEqualTo("10.0.0.1");
        assertThat(slot.endpoint().port()).isEqualTo(8080);
    }

    @ParameterizedTest
    @CsvSource({"srv0, true", "srv99999, true", "srv, false", "srv100000, false", "srv1a, false", "web1, false"})
    void recognizesSlotsByName(String name, boolean isSlot) throws IOException {
        String reply = RecordingRuntimeApi.HEADER + "3 web 1 " + name + " 10.0.0.1 2 0 1 9 80 6 0 6\n";

        assertThat(Slot.parse(reply).containsKey("web")).isEqualTo(isSlot);
    }

    @Test
    void rejectsTruncatedRow() {
        assertThatIOException()
                .isThrownBy(() -> Slot.parse(RecordingRuntimeApi.HEADER + "3 web 1 srv1 10.0.0.1 2 0 1 9 80 6 0\n"))
                .withMessageStartingWith("malformed row");
    }

    /** HAProxy prints the port of {@code server files 10.0.0.9:-1000} as an unsigned number. */
    @Test
    void acceptsUserServerWithNegativePortOffset() throws IOException {
        String reply = RecordingRuntimeApi.HEADER
                + "2 ftp 1 files 10.0.0.9 2 0 1 9 4294966296 1 0 0\n3 web 1 srv1 10.0.0.1 2 0 1 9 80 6 0 6\n";

        assertThat(Slot.parse(reply)).containsOnlyKeys("web");
    }
}
