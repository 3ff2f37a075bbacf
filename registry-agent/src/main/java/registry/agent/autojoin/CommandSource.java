package registry.agent.autojoin;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import registry.common.os.ChildProcess;
import registry.common.os.OutputTail;
import registry.common.os.Subprocesses;

/**
 * The command of an {@code exec=} entry. As in go-netaddrs, the command line and the output are split at whitespace, no
 * shell is involved, and an address may be printed in double quotes.
 */
final class CommandSource implements AddressSource {
    private static final int MAX_OUTPUT_BYTES = 256 << 10;
    private static final Pattern FIELD = Pattern.compile("\\S+");

    private final List<String> command;

    CommandSource(String commandLine) {
        command = fields(commandLine);
        // A leading NAME=VALUE would be logged as the executable.
        if (command.isEmpty() || command.getFirst().contains("=")) {
            throw new IllegalArgumentException("expected an executable after exec=");
        }
    }

    String executable() {
        return command.getFirst();
    }

    @Override
    public List<String> find(Map<String, String> environment) throws IOException, InterruptedException {
        ChildProcess process = Subprocesses.start(command, Subprocesses.prepare(command));
        var output = new OutputTail(MAX_OUTPUT_BYTES);
        var errors = new OutputTail(LookupErrors.MAX_REASON_LENGTH);
        try {
            CountDownLatch errorsEnd = errors.startReading(process.getErrorStream());
            CountDownLatch outputEnd = output.startReading(process.getInputStream());
            process.waitFor();
            Subprocesses.killBackgroundProcesses(command, process);
            Subprocesses.awaitOutput(outputEnd, process.getInputStream());
            Subprocesses.awaitOutput(errorsEnd, process.getErrorStream());
        } catch (InterruptedException e) {
            Subprocesses.kill(command, process);
            throw e;
        }
        if (process.exitValue() != 0) {
            String reason = LookupErrors.redact(errors.text(), command.subList(1, command.size()));
            throw new IOException("exit status " + process.exitValue() + (reason.isEmpty() ? "" : ": " + reason));
        }
        if (output.total() > MAX_OUTPUT_BYTES) {
            throw new IOException("output exceeds " + MAX_OUTPUT_BYTES + " bytes");
        }
        return fields(output.text()).stream()
                .map(field -> field.replaceFirst("^\"(.*)\"$", "$1"))
                .toList();
    }

    private static List<String> fields(String text) {
        return FIELD.matcher(text).results().map(MatchResult::group).toList();
    }
}
