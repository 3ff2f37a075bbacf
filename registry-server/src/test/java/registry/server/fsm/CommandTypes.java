package registry.server.fsm;

import java.util.List;
import java.util.stream.Stream;
import registry.server.state.Op;

/** Exposes the command types to tests in other packages. */
public final class CommandTypes {
    private CommandTypes() {}

    /** Returns the class of every command that can appear in the Raft log. */
    public static List<Class<? extends Op>> all() {
        return Stream.of(CommandType.values()).<Class<? extends Op>>map(CommandType::op).toList();
    }
}
