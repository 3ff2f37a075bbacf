package registry.agent.check;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.OptionalInt;
import registry.api.duration.GoDuration;
import registry.common.os.OutputTail;
import registry.common.os.Subprocesses;

/**
 * A check that runs a local command. Exit status 0 is passing, 1 is a warning, and anything else is critical. The
 * check's output is the last part of the command's combined stdout and stderr. If the command fails without output, the
 * check reports its exit status.
 */
public record ScriptCheck() implements Check {
    @Override
    public CheckResult run(Context context) throws InterruptedException {
        return run(context.definition().args(), context.timeout(), context.maxBytes());
    }

    @Override
    public Duration defaultTimeout() {
        return Duration.ofSeconds(30);
    }

    static CheckResult run(List<String> args, Duration timeout, int maxBytes) throws InterruptedException {
        var output = new OutputTail(maxBytes);
        try {
            OptionalInt exit = Subprocesses.run(args, Subprocesses.prepare(args), timeout, output);
            return exit.isPresent() ? result(exit.getAsInt(), output) : timedOut(timeout, output);
        } catch (IOException e) {
            return CheckResult.critical(String.valueOf(e.getMessage()));
        }
    }

    static CheckResult result(int exit, OutputTail output) {
        String text = exit != 0 && output.total() == 0 ? "exit status " + exit : output.textWithTruncationNote();
        return switch (exit) {
            case 0 -> CheckResult.passing(text);
            case 1 -> CheckResult.warning(text);
            default -> CheckResult.critical(text);
        };
    }

    static CheckResult timedOut(Duration timeout, OutputTail output) {
        String text = output.textWithTruncationNote();
        return CheckResult.critical("Timed out (%s) running check%s"
                .formatted(GoDuration.format(timeout), text.isEmpty() ? "" : "\n\n" + text));
    }
}
