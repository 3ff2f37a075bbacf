package registry.common.os;

import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.Closeable;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.lang.ProcessBuilder.Redirect;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;

/**
 * One call of posix_spawn(3), with its native memory and the child's ends of the pipes. The constants are those of
 * glibc on x86-64 and ARM64. An instance belongs to the thread that has created it.
 */
final class PosixSpawn implements Closeable {
    private static final String CLOSE_FROM = "posix_spawn_file_actions_addclosefrom_np";

    /** True from glibc 2.34 on. */
    static final boolean HAS_CLOSE_FROM = Libc.has(CLOSE_FROM);

    private static final int ENOEXEC = 8;
    private static final int EBADF = 9;
    private static final int SIGCHLD = 17;
    private static final int WNOHANG = 1;
    private static final int O_WRONLY_CREAT = 0x41;
    private static final int O_TRUNC = 0x200;
    private static final int O_APPEND = 0x400;
    private static final int O_CLOEXEC = 0x80000;
    private static final int POSIX_SPAWN_SETSIGDEF_SETSIGMASK = 0x0c;
    private static final int POSIX_SPAWN_SETSID = 0x80;

    /** The signals 32 and 33, which glibc would leave ignored in the child. sigaddset(3) rejects them. */
    private static final long GLIBC_SIGNALS = 0b11L << 31;

    /** An upper bound on the sizes of the attributes, the file actions and a signal set. */
    private static final int MAX_STRUCT_BYTES = 512;

    static {
        // If this process has inherited an ignored SIGCHLD, the kernel would discard the exit status of its children.
        Libc.call("signal", SIGCHLD, /* SIG_DFL */ 0);
    }

    /** A child that has not been reaped, with the parent's ends of its pipes. */
    record Child(int pid, OutputStream stdin, InputStream stdout, InputStream stderr) {}

    private final Arena arena = Arena.ofConfined();
    private final long actions = newStruct().address();
    private final long attributes = newStruct().address();
    private final List<Integer> pipeDescriptors = new ArrayList<>();

    private PosixSpawn() {
        Libc.call("posix_spawn_file_actions_init", actions);
        Libc.call("posix_spawnattr_init", attributes);
    }

    /**
     * Starts a command, and blocks until it has been executed.
     *
     * @param usesCloseFrom whether one action closes all descriptors, which requires {@link #HAS_CLOSE_FROM}
     */
    static Child start(ProcessBuilder command, boolean isSessionLeader, boolean usesCloseFrom) throws IOException {
        try (var spawn = new PosixSpawn()) {
            spawn.setAttributes(isSessionLeader);
            return spawn.start(command, usesCloseFrom);
        }
    }

    private void setAttributes(boolean isSessionLeader) throws IOException {
        MemorySegment signals = newStruct();
        require(Libc.call("posix_spawnattr_setsigmask", attributes, signals.address()));
        signals.copyFrom(MemorySegment.ofArray(new long[] {GLIBC_SIGNALS}));
        require(Libc.call("posix_spawnattr_setsigdefault", attributes, signals.address()));
        int flags = POSIX_SPAWN_SETSIGDEF_SETSIGMASK | (isSessionLeader ? POSIX_SPAWN_SETSID : 0);
        require(Libc.call("posix_spawnattr_setflags", attributes, flags));
    }

    private Child start(ProcessBuilder command, boolean usesCloseFrom) throws IOException {
        OutputStream stdin = OutputStream.nullOutputStream();
        InputStream stdout = InputStream.nullInputStream();
        InputStream stderr = InputStream.nullInputStream();
        try {
            if (redirect(0, command.redirectInput())) {
                stdin = new FileOutputStream(pipe(0));
            }
            if (redirect(1, command.redirectOutput())) {
                stdout = new FileInputStream(pipe(1));
            }
            if (command.redirectErrorStream()) {
                require(Libc.call("posix_spawn_file_actions_adddup2", actions, 1, 2));
            } else if (redirect(2, command.redirectError())) {
                stderr = new FileInputStream(pipe(2));
            }
            long environment = environment(command.environment());
            // The JDK opens files and sockets without close-on-exec.
            if (usesCloseFrom) {
                require(Libc.call(CLOSE_FROM, actions, 3));
            } else {
                closeEachDescriptor();
            }
            return new Child(execute(command.command(), environment), stdin, stdout, stderr);
        } catch (IOException e) {
            stdin.close();
            stdout.close();
            stderr.close();
            throw e;
        }
    }

    /** Opens the file of a redirect, if it has one, in the child. Returns whether the redirect needs a pipe instead. */
    private boolean redirect(int descriptor, Redirect redirect) throws IOException {
        if (redirect.file() != null) {
            int flags = switch (redirect.type()) {
                case WRITE -> O_WRONLY_CREAT | O_TRUNC;
                case APPEND -> O_WRONLY_CREAT | O_APPEND;
                default -> 0;
            };
            long path = string(redirect.file().getPath());
            require(Libc.call("posix_spawn_file_actions_addopen", actions, descriptor, path, flags, 0666));
        }
        return redirect.type() == Redirect.Type.PIPE;
    }

    /** Connects a standard stream of the child to a new pipe, and returns a path that opens the other end. */
    private String pipe(int descriptor) throws IOException {
        MemorySegment result = arena.allocate(JAVA_INT, 2);
        if ((int) Libc.call("pipe2", result.address(), O_CLOEXEC) != 0) {
            throw new IOException("pipe: too many open files");
        }
        int[] ends = result.toArray(JAVA_INT);
        pipeDescriptors.addAll(List.of(ends[0], ends[1]));
        require(Libc.call("posix_spawn_file_actions_adddup2", actions, ends[descriptor == 0 ? 0 : 1], descriptor));
        // Java has no public way to make a stream from a descriptor. The mode of the stream selects the end.
        return "/proc/self/fd/" + ends[0];
    }

    /**
     * Closes every number up to twice the size of the descriptor table. A list of the open descriptors would miss those
     * that other threads open meanwhile. This misses one only if the table more than doubles after the last reading.
     */
    private void closeEachDescriptor() throws IOException {
        int next = 3;
        for (int end = 2 * descriptorTableSize(); next < end; end = 2 * descriptorTableSize()) {
            for (; next < end; next++) {
                int error = (int) Libc.call("posix_spawn_file_actions_addclose", actions, next);
                if (error == EBADF) {
                    return; // The number has reached the limit on open files.
                }
                require(error);
            }
        }
    }

    private static int descriptorTableSize() throws IOException {
        String status = Files.readString(Path.of("/proc/self/status"), ISO_8859_1);
        int start = status.indexOf("\nFDSize:") + "\nFDSize:".length();
        return Integer.parseInt(
                status.substring(start, status.indexOf('\n', start)).strip());
    }

    private int execute(List<String> args, long environment) throws IOException {
        MemorySegment pid = arena.allocate(JAVA_INT);
        int error = spawn(pid, args, environment);
        if (error == ENOEXEC) {
            // Unlike execvp(3), posix_spawnp does not pass a script without "#!" to the shell.
            Stream<String> shell = Stream.of("/bin/sh", "-c", "exec \"$0\" \"$@\"");
            error = spawn(pid, Stream.concat(shell, args.stream()).toList(), environment);
        }
        if (error != 0) {
            Subprocesses.requireExecutable(args.getFirst());
            throw new IOException("fork/exec " + args.getFirst() + ": " + describe(error));
        }
        return pid.toArray(JAVA_INT)[0];
    }

    private int spawn(MemorySegment pid, List<String> args, long environment) throws IOException {
        long[] pointers = new long[args.size() + 1];
        for (int i = 0; i < args.size(); i++) {
            pointers[i] = string(args.get(i));
        }
        long argv = arena.allocateFrom(JAVA_LONG, pointers).address();
        return (int) Libc.call("posix_spawnp", pid.address(), pointers[0], actions, attributes, argv, environment);
    }

    private long environment(Map<String, String> variables) throws IOException {
        long[] pointers = new long[variables.size() + 1];
        int count = 0;
        for (Map.Entry<String, String> variable : variables.entrySet()) {
            String name = variable.getKey();
            String value = variable.getValue();
            // Java has replaced the bytes that it could not decode, so pass the original entry.
            boolean isLossy = value.contains("\uFFFD") && value.equals(System.getenv(name));
            long original = isLossy ? Libc.call("getenv", string(name)) : 0;
            pointers[count++] = original != 0 ? original - name.getBytes(UTF_8).length - 1 : string(name + "=" + value);
        }
        return arena.allocateFrom(JAVA_LONG, pointers).address();
    }

    /** Blocks until a child exits. Returns its exit status, 128 plus the signal that ended it, or -1 if unknown. */
    static int reap(int pid) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment result = arena.allocate(JAVA_INT);
            int reaped = 0;
            while (reaped == 0) {
                reaped = (int) Libc.call("waitpid", pid, result.address(), 0);
                if (reaped < 0) {
                    // A signal cannot interrupt this call, so it fails only if the child is gone.
                    reaped = (int) Libc.call("waitpid", pid, result.address(), WNOHANG);
                }
            }
            int status = result.toArray(JAVA_INT)[0];
            int signal = status & 0x7f;
            return reaped < 0 ? -1 : signal == 0 ? status >> 8 : 128 + signal;
        }
    }

    private long string(String text) throws IOException {
        if (text.indexOf('\0') >= 0) {
            throw new IOException("invalid null character in command");
        }
        return arena.allocateFrom(text).address();
    }

    private MemorySegment newStruct() {
        return arena.allocate(MAX_STRUCT_BYTES, Long.BYTES);
    }

    private static void require(long result) throws IOException {
        if ((int) result != 0) {
            throw new IOException("posix_spawn: " + describe((int) result));
        }
    }

    /** Returns the message of an error number in lower case, as Go does. */
    @SuppressWarnings("restricted")
    private static String describe(int error) {
        MemorySegment message = MemorySegment.ofAddress(Libc.call("strerror", error));
        return message.reinterpret(Integer.MAX_VALUE).getString(0).toLowerCase(Locale.ROOT);
    }

    @Override
    public void close() {
        for (int descriptor : pipeDescriptors) {
            Libc.call("close", descriptor);
        }
        Libc.call("posix_spawn_file_actions_destroy", actions);
        Libc.call("posix_spawnattr_destroy", attributes);
        arena.close();
    }
}
