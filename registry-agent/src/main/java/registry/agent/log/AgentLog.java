package registry.agent.log;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.spi.Configurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.classic.spi.LoggingEvent;
import ch.qos.logback.classic.spi.ThrowableProxyUtil;
import ch.qos.logback.core.ConsoleAppender;
import ch.qos.logback.core.Context;
import ch.qos.logback.core.LayoutBase;
import ch.qos.logback.core.OutputStreamAppender;
import ch.qos.logback.core.UnsynchronizedAppenderBase;
import ch.qos.logback.core.encoder.LayoutWrappingEncoder;
import ch.qos.logback.core.spi.ContextAwareBase;
import java.io.Closeable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Clock;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig.Log;
import registry.agent.metrics.Metrics;
import registry.api.json.Json;
import registry.common.os.AsyncLogStream;

/**
 * Consul's log lines on standard output: {@code 2026-11-22T11:59:59.556Z [INFO] agent.http:
 * message: key=value}. Logback finds it as its configurator, so that nothing is read from files;
 * until {@link #configure} was called only warnings are shown.
 */
public final class AgentLog extends ContextAwareBase implements Configurator {
    public static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("yyyy-MM-dd'T'HH:mm:ss.SSS'Z'").withZone(ZoneOffset.UTC);

    /** Call each message to a peer that is away an error, and there are many a second. */
    private static final List<String> PARTINGS =
            List.of(
                    "com.alipay.sofa.jraft.rpc.impl.AbstractClientService",
                    "com.alipay.sofa.jraft.core.Replicator",
                    "com.alipay.sofa.jraft.core.ReplicatorGroupImpl",
                    // Warnings of the transport. Failure detection logs what matters.
                    "registry.agent.gossip.GossipTcp");

    private static final String OURS = "registry";
    private static final String JETTY = "org.eclipse.jetty";
    private static final String RAFT = "com.alipay.sofa.jraft";
    private static final String GOSSIP = "org.jgroups";

    /** Only logs what an operator asks for, at any level. */
    private static final String ASKED_FOR = Metrics.class.getName();

    private static final Pattern CONTROL = Pattern.compile("[\\x00-\\x1f\\x7f-\\x9f]");

    /** Property of the context: the configured level. */
    private static final String CONFIGURED = "registry.log_level";

    /** Object of the context: the {@link RotatingFile}, if there is one. */
    private static final String FILE = "registry.log_file";

    @Override
    public ExecutionStatus configure(LoggerContext context) {
        var console = new ConsoleAppender<ILoggingEvent>();
        console.setName("console");
        attach(context, console, false);
        setLevel(context, Level.WARN);
        return ExecutionStatus.DO_NOT_INVOKE_NEXT_IF_ANY;
    }

    /**
     * Configures the log.
     *
     * @throws IOException when the file can't be written
     */
    public static void configure(Log config) throws IOException {
        var context = (LoggerContext) LoggerFactory.getILoggerFactory();
        Logger root = context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
        root.detachAndStopAllAppenders();
        attach(context, new ConsoleAppender<>(), config.json());
        if (config.file() != null) {
            var file = new RotatingFile(config.file(), Clock.systemUTC());
            context.putObject(FILE, file);
            var appender = new OutputStreamAppender<ILoggingEvent>();
            appender.setOutputStream(new AsyncLogStream(file, AgentLog::dropped));
            attach(context, appender, config.json());
        }
        setLevel(config.level());
    }

    /** After lines that no reader or disk took. */
    public static void dropped(long lines) {
        LoggerFactory.getLogger(AgentLog.class)
                .warn("lines of the log were dropped, nobody took them: count={}", lines);
    }

    /** Writes to a file of the configured name again, after another program has renamed it. */
    public static void openFileAgain() {
        var context = (LoggerContext) LoggerFactory.getILoggerFactory();
        if (context.getObject(FILE) instanceof RotatingFile file) {
            file.openAgain();
        }
    }

    /**
     * Changes the level of the program's own loggers. Libraries log warnings only, unless the level
     * is trace.
     */
    public static void setLevel(String level) {
        setLevel((LoggerContext) LoggerFactory.getILoggerFactory(), parse(level));
    }

    /**
     * Passes on each line from now on, until it is closed. Other outputs do not change.
     *
     * @param level as in {@link Log}; may be lower than the configured one
     * @param lines called on the thread that logs: must not block, and must not log
     */
    public static Closeable tap(String level, boolean json, Consumer<String> lines) {
        var context = (LoggerContext) LoggerFactory.getILoggerFactory();
        Logger root = context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
        var tap = new Tap(parse(level), json, lines);
        tap.setContext(context);
        tap.start();
        root.addAppender(tap);
        applyLevels(context);
        return () -> {
            root.detachAppender(tap);
            applyLevels(context);
        };
    }

    private static Level parse(String level) {
        return switch (level.toLowerCase(Locale.ROOT)) {
            case "trace" -> Level.TRACE;
            case "debug" -> Level.DEBUG;
            case "warn" -> Level.WARN;
            case "err", "error" -> Level.ERROR;
            default -> Level.INFO;
        };
    }

    private static void setLevel(LoggerContext context, Level level) {
        context.putProperty(CONFIGURED, level.toString());
        applyLevels(context);
    }

    private static Level configured(Context context) {
        return Level.toLevel(context.getProperty(CONFIGURED), Level.WARN);
    }

    /** Makes the loggers produce what the configuration or any tap needs. */
    private static synchronized void applyLevels(LoggerContext context) {
        Level configured = configured(context);
        Level lowest = configured;
        Logger root = context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
        for (var all = root.iteratorForAppenders(); all.hasNext(); ) {
            if (all.next() instanceof Tap tap && lowest.isGreaterOrEqual(tap.level)) {
                lowest = tap.level;
            }
        }
        for (String logger : List.of(root.getName(), OURS, ASKED_FOR, RAFT, GOSSIP)) {
            context.getLogger(logger).setLevel(threshold(logger, lowest));
        }
        for (String parting : PARTINGS) {
            context.getLogger(parting).setLevel(lowest == Level.TRACE ? Level.DEBUG : Level.OFF);
        }
        // Not for a tap: what Jetty logs of carrying a line would be the next line.
        context.getLogger(JETTY).setLevel(threshold(JETTY, configured));
    }

    /** The lowest level that a logger prints when the user has chosen {@code wanted}. */
    private static Level threshold(String logger, Level wanted) {
        if (logger.equals(ASKED_FOR)) {
            return Level.INFO;
        }
        if (logger.startsWith(OURS)) {
            return wanted;
        }
        // Jetty logs a warning for each malformed request of a stranger, which could fill the log.
        // The other two libraries report each lost connection and each step of an election as an
        // error.
        if (logger.startsWith(JETTY)) {
            // Its debug lines hold the requests with their tokens.
            return wanted == Level.TRACE ? Level.INFO : Level.ERROR;
        }
        if (logger.startsWith(RAFT) || logger.startsWith(GOSSIP)) {
            return wanted == Level.TRACE ? Level.DEBUG : Level.ERROR;
        }
        return wanted.isGreaterOrEqual(Level.WARN) || wanted == Level.TRACE ? wanted : Level.WARN;
    }

    private static void attach(
            LoggerContext context, OutputStreamAppender<ILoggingEvent> appender, boolean json) {
        var lines = new LayoutWrappingEncoder<ILoggingEvent>();
        lines.setCharset(StandardCharsets.UTF_8);
        lines.setLayout(new Lines(context, json));
        lines.start();
        appender.setContext(context);
        appender.setEncoder(lines);
        appender.start();
        context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME).addAppender(appender);
    }

    /**
     * {@code registry.agent.http.HttpApi} is {@code agent.http}; {@code registry.server.raft…} is
     * {@code agent.server.raft}.
     */
    static String subsystem(String logger) {
        int dot = logger.lastIndexOf('.');
        String name = dot < 0 ? logger : logger.substring(0, dot);
        if (name.startsWith("registry.agent")) {
            return name.substring("registry.".length());
        }
        return "agent."
                + (name.startsWith("registry.") ? name.substring("registry.".length()) : name);
    }

    /** What is no JSON yet as a line of it: the first words of the agent, or a library's. */
    public static byte[] jsonLine(byte[] text) {
        String words = new String(text, StandardCharsets.UTF_8).strip();
        if (words.isEmpty() || text[0] == '{') {
            return words.isEmpty() ? new byte[0] : text;
        }
        Logger own = ((LoggerContext) LoggerFactory.getILoggerFactory()).getLogger(AgentLog.class);
        Level level = words.contains("Error") ? Level.ERROR : Level.INFO;
        var event = new LoggingEvent("", own, level, words, null, null);
        return line(event, true).getBytes(StandardCharsets.UTF_8);
    }

    private static String line(ILoggingEvent event, boolean json) {
        String level = event.getLevel().toString();
        IThrowableProxy thrown = event.getThrowableProxy();
        if (json) {
            Map<String, String> line = new LinkedHashMap<>();
            line.put("@level", level.toLowerCase(Locale.ROOT));
            line.put("@message", event.getFormattedMessage());
            line.put("@module", subsystem(event.getLoggerName()));
            line.put("@timestamp", event.getInstant().toString());
            if (thrown != null) {
                line.put("error", ThrowableProxyUtil.asString(thrown));
            }
            return new String(Json.write(line), StandardCharsets.UTF_8) + "\n";
        }
        return TIME.format(event.getInstant())
                + " ["
                + level
                + "]"
                + " ".repeat(6 - level.length())
                + subsystem(event.getLoggerName())
                + ": "
                + printable(event.getFormattedMessage())
                + "\n"
                + (thrown == null ? "" : ThrowableProxyUtil.asString(thrown));
    }

    /** Text from outside, such as a service's name, must not start new lines. */
    static String printable(String text) {
        return CONTROL.matcher(text)
                .replaceAll(character ->
                        switch (character.group()) {
                            case "\n" -> "\\\\n";
                            case "\r" -> "\\\\r";
                            case "\t" -> "\\\\t";
                            default -> "\\\\u%04x".formatted((int) character.group().charAt(0));
                        });
    }

    /** For console and file, without what is made for a tap alone. */
    private static final class Lines extends LayoutBase<ILoggingEvent> {
        private final boolean json;

        Lines(Context context, boolean json) {
            setContext(context);
            this.json = json;
        }

        @Override
        public String doLayout(ILoggingEvent event) {
            Level least = threshold(event.getLoggerName(), configured(getContext()));
            return event.getLevel().isGreaterOrEqual(least) ? line(event, json) : "";
        }
    }

    private static final class Tap extends UnsynchronizedAppenderBase<ILoggingEvent> {
        private final Level level;
        private final boolean json;
        private final Consumer<String> lines;

        Tap(Level level, boolean json, Consumer<String> lines) {
            this.level = level;
            this.json = json;
            this.lines = lines;
        }

        @Override
        protected void append(ILoggingEvent event) {
            String logger = event.getLoggerName();
            if (!event.getLevel().isGreaterOrEqual(threshold(logger, level))
                    || logger.startsWith(JETTY) && !event.getLevel().isGreaterOrEqual(Level.WARN)) {
                return;
            }
            lines.accept(line(event, json));
        }
    }
}
