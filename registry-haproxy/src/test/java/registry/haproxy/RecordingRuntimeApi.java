package registry.haproxy;

import java.io.IOException;
import java.nio.channels.ClosedByInterruptException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import registry.api.Session;
import registry.haproxy.runtime.RuntimeApi;

/** A fake runtime API that records commands and replies like HAProxy 2.6, unless a reply has been stubbed. */
public final class RecordingRuntimeApi implements RuntimeApi {
    public static final String HEADER =
            "1\n# be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight srv_time_since_last_change srv_port srv_check_status srv_agent_state srv_check_state\n";

    private final Map<String, String> replies = new ConcurrentHashMap<>();
    private final List<String> sent = new CopyOnWriteArrayList<>();

    public RecordingRuntimeApi reply(String command, String reply) {
        replies.put(command, reply);
        return this;
    }

    /** Returns the {@code set} and {@code shutdown} commands in the order in which they were sent. */
    public List<String> changes() {
        return sent.stream()
                .filter(command -> command.startsWith("set ") || command.startsWith("shutdown "))
                .toList();
    }

    @Override
    public Session connect() throws IOException {
        if (Thread.currentThread().isInterrupted()) {
            // A Unix socket channel fails in the same way.
            throw new ClosedByInterruptException();
        }
        return this::handle;
    }

    private String handle(String command) {
        sent.add(command);
        String reply = replies.get(command);
        if (reply != null) {
            return reply;
        }
        if (command.contains(" addr ")) {
            String port = command.substring(command.lastIndexOf(' ') + 1);
            return "IP changed from '127.0.0.1' to '10.0.0.1', port changed from '1' to '"
                    + port
                    + "' by 'stats socket command'";
        }
        if (command.startsWith("show stat ")) {
            return "# pxname,svname,scur";
        }
        return command.equals("get var proc.cfgver") ? "Variable not found." : "";
    }
}
