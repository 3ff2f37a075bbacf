package registry.it.haproxy;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * A client for HAProxy's admin and master sockets that is independent of {@code registry-haproxy}. Commands return an
 * empty response if HAProxy is not running.
 */
public record HaproxySocket(Path worker, Path master) {
    private static final int RUNNING = 2;
    // The mask consists of HAProxy's admin state flags FMAINT, RMAINT, FDRAIN and IDRAIN. It omits
    // CMAINT, which marks a server as disabled in the configuration file. That flag stays set even
    // after the server has been enabled at runtime.
    private static final int NOT_SERVING_MASK = 0x01 | 0x20 | 0x08 | 0x10;

    /** One line of {@code show servers state}. */
    public record Server(String name, int port, int state, int admin) {
        /** Returns whether the server can receive new requests. */
        boolean isServing() {
            boolean isReserve = name.equals("srv0");
            return state == RUNNING && (admin & NOT_SERVING_MASK) == 0 && port > 0 && !isReserve;
        }
    }

    public String execute(String command) {
        return execute(worker, command);
    }

    private static String execute(Path path, String command) {
        try (var socket = SocketChannel.open(StandardProtocolFamily.UNIX)) {
            socket.connect(UnixDomainSocketAddress.of(path));
            socket.write(ByteBuffer.wrap((command + "\n").getBytes(UTF_8)));
            socket.shutdownOutput();
            return new String(Channels.newInputStream(socket).readAllBytes(), UTF_8);
        } catch (IOException notRunning) {
            return "";
        }
    }

    public List<Server> servers(String backend) {
        List<Server> servers = new ArrayList<>();
        List<String> columns = List.of();
        for (String line : execute("show servers state " + backend).split("\n")) {
            if (line.startsWith("# ")) {
                columns = Arrays.asList(line.substring(2).split(" "));
            } else if (!columns.isEmpty() && !line.isBlank()) {
                String[] fields = line.split(" ");
                servers.add(new Server(
                        fields[columns.indexOf("srv_name")],
                        Integer.parseInt(fields[columns.indexOf("srv_port")]),
                        Integer.parseInt(fields[columns.indexOf("srv_op_state")]),
                        Integer.parseInt(fields[columns.indexOf("srv_admin_state")])));
            }
        }
        return servers;
    }

    /** Returns the ports of the servers that can receive new requests. */
    public Set<Integer> servingPorts(String backend) {
        Set<Integer> ports = new TreeSet<>();
        servers(backend).stream().filter(Server::isServing).forEach(server -> ports.add(server.port()));
        return ports;
    }

    /**
     * Returns the rows of {@code show stat} as {@code proxy/name}, where {@code name} is {@code FRONTEND},
     * {@code BACKEND} or a server name.
     */
    Set<String> proxies() {
        Set<String> names = new TreeSet<>();
        for (String line : execute("show stat").split("\n")) {
            String[] fields = line.split(",", -1);
            if (!line.startsWith("#") && fields.length > 2) {
                names.add(fields[0] + "/" + fields[1]);
            }
        }
        return names;
    }

    /** Returns the current number of connections to the server with the given port, or 0 if there is no such server. */
    int connections(String backend, int port) {
        String name = servers(backend).stream()
                .filter(server -> server.port() == port)
                .map(Server::name)
                .findFirst()
                .orElse("");
        for (String line : execute("show stat").split("\n")) {
            String[] fields = line.split(",", -1);
            if (fields.length > 4 && fields[0].equals(backend) && fields[1].equals(name)) {
                return Integer.parseInt(fields[4]);
            }
        }
        return 0;
    }

    /** Returns the version of the configuration that the current worker has loaded. */
    String configVersion() {
        return execute("get var proc.cfgver").replaceAll("(?s).*<(\\d+)>.*", "$1");
    }

    public long workerPid() {
        for (String line : execute("show info").split("\n")) {
            if (line.startsWith("Pid: ")) {
                return Long.parseLong(line.substring(5).strip());
            }
        }
        return -1;
    }

    /** Requests a reload through the master socket. The new worker may not be running yet when this method returns. */
    public void reload() {
        execute(master, "reload");
    }
}
