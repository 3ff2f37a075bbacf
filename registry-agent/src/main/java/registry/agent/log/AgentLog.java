package registry.agent.log;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.spi.Configurator;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.classic.spi.IThrowableProxy;
import ch.qos.logback.classic.spi.LoggingEvent;
import ch.qos.logback.classic.spi.ThrowableProxyUtil;
import ch.qos.logback.classic.turbo.TurboFilter;
import ch.qos.logback.core.ConsoleAppender;
import ch.qos.logback.core.Context;
import ch.qos.logback.core.LayoutBase;
import ch.qos.logback.core.OutputStreamAppender;
import ch.qos.logback.core.UnsynchronizedAppenderBase;
import ch.qos.logback.core.encoder.LayoutWrappingEncoder;
import ch.qos.logback.core.spi.ContextAwareBase;
import ch.qos.logback.core.spi.FilterReply;
import java.io.Closeable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.LoggerFactory;
import org.slf4j.Marker;
import registry.agent.config.AgentConfig.Log;
import registry.agent.metrics.Metrics;
import registry.api.json.Json;
import registry.common.os.AsyncLogStream;
import registry.common.task.Clock;

/**
 * The logging setup, which by default writes Consul-style lines to stdout: {@code 2026-11-22T11:59:59.556Z [INFO]
 * agent.http: message: key=value}. Logback discovers this class as its configurator, so no configuration file is read.
 * Until {@link #configure(Log)} is called, only warnings and errors are logged, and they go to stderr, because the
 * stdout of a command such as {@code watch} carries its results.
 */
public final class AgentLog extends ContextAwareBase implements Configurator {
    public static final DateTimeFormatter TIME =
            DateTimeFormatter.ofPattern("yyyy-MM-dd'T'HH:mm:ss.SSS'Z'").withZone(ZoneOffset.UTC);

    /**
     * The loggers that are enabled only at trace level. They log every failed message to an unreachable peer, which can
     * happen many times per second.
     */
    private static final List<String> NOISY_LOGGERS = List.of(
            "com.alipay.sofa.jraft.rpc.impl.AbstractClientService",
            "com.alipay.sofa.jraft.core.Replicator",
            "com.alipay.sofa.jraft.core.ReplicatorGroupImpl",
            // The transport's warnings are redundant, because the failure detector logs unreachable members.
            "registry.agent.gossip.transport.GossipTcp");

    /** The formats of the JRaft messages that {@link FailoverFilter} drops. */
    static final Set<String> FAILOVER_ERRORS = Set.of(
            "Fail to add a replicator, peer={}.",
            "Fail to add a learner replicator, peer={}.",
            "Node {} start the learner replicator failed, peer={}.");

    private static final String AGENT_LOGGER = "registry";
    private static final String JETTY = "org.eclipse.jetty";
    private static final String RAFT = "com.alipay.sofa.jraft";
    private static final String GOSSIP = "org.jgroups";
    private static final String AWS_SDK = "software.amazon.awssdk";

    /**
     * The logger for metrics dumps. Its output appears regardless of the configured log level, because a dump is
     * written only at an operator's request.
     */
    private static final String METRICS_LOGGER = Metrics.class.getName();

    private static final Pattern CONTROL_CHARACTERS = Pattern.compile("[\\x00-\\x1f\\x7f-\\x9f]");

    /** The name of the context object that holds the configured {@link Level}. */
    private static final String LEVEL_KEY = "registry.log_level";

    /** The name of the context object that holds the {@link RotatingFile}, if there is one. */
    private static final String FILE_KEY = "registry.log_file";

    @Override
    public ExecutionStatus configure(LoggerContext context) {
        var console = new ConsoleAppender<ILoggingEvent>();
        console.setName("console");
        console.setTarget("System.err");
        attach(context, console, false);
        setLevel(context, Level.WARN);
        var failoverFilter = new FailoverFilter();
        failoverFilter.start();
        context.addTurboFilter(failoverFilter);
        return ExecutionStatus.DO_NOT_INVOKE_NEXT_IF_ANY;
    }

    /**
     * Applies the agent's logging configuration, replacing all existing appenders.
     *
     * @throws IOException if the log file cannot be opened for writing
     */
    public static void configure(Log config) throws IOException {
        var context = (LoggerContext) LoggerFactory.getILoggerFactory();
        Logger root = context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
        root.detachAndStopAllAppenders();
        attach(context, new ConsoleAppender<>(), config.json());
        if (config.file() != null) {
            var file = new RotatingFile(config.file(), Clock.SYSTEM);
            context.putObject(FILE_KEY, file);
            var appender = new OutputStreamAppender<ILoggingEvent>();
            appender.setOutputStream(new AsyncLogStream(file, AgentLog::logDroppedLines));
            attach(context, appender, config.json());
        }
        setLevel(config.level());
    }

    /** Logs a warning that lines were dropped because the output could not keep up. */
    public static void logDroppedLines(long lines) {
        LoggerFactory.getLogger(AgentLog.class)
                .warn("dropped log lines because the output could not keep up: count={}", lines);
    }

    /**
     * Requests that the log file be reopened before the next write. Call this after a tool such as logrotate has
     * renamed the file. Does nothing if no log file is configured.
     */
    public static void reopenFile() {
        var context = (LoggerContext) LoggerFactory.getILoggerFactory();
        if (context.getObject(FILE_KEY) instanceof RotatingFile file) {
            file.requestReopen();
        }
    }

    /**
     * Sets the level of the agent's loggers. Libraries are limited to warnings and errors unless the level is trace.
     */
    public static void setLevel(String level) {
        setLevel((LoggerContext) LoggerFactory.getILoggerFactory(), parse(level));
    }

    /**
     * Streams each subsequent log line to a consumer until the returned handle is closed. Other outputs are not
     * affected.
     *
     * @param level a level name as in {@link Log}; may be more verbose than the configured level
     * @param lines the consumer, which runs on the thread that logs the line. It must not block or log.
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
        context.putObject(LEVEL_KEY, level);
        applyLevels(context);
    }

    private static Level configured(Context context) {
        return context.getObject(LEVEL_KEY) instanceof Level level ? level : Level.WARN;
    }

    /**
     * Updates the logger levels so that they are verbose enough for both the configured log level and all open log
     * streams (see {@link #tap}).
     */
    private static synchronized void applyLevels(LoggerContext context) {
        Level configured = configured(context);
        Level lowest = configured;
        Logger root = context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME);
        for (var all = root.iteratorForAppenders(); all.hasNext(); ) {
            if (all.next() instanceof Tap tap && lowest.isGreaterOrEqual(tap.level)) {
                lowest = tap.level;
            }
        }
        for (String logger : List.of(root.getName(), AGENT_LOGGER, METRICS_LOGGER, RAFT, GOSSIP)) {
            context.getLogger(logger).setLevel(threshold(logger, lowest));
        }
        for (String noisyLogger : NOISY_LOGGERS) {
            context.getLogger(noisyLogger).setLevel(lowest == Level.TRACE ? Level.DEBUG : Level.OFF);
        }
        // The signer's debug output contains the session token.
        context.getLogger(AWS_SDK).setLevel(Level.OFF);
        // Derive Jetty's level from the configured level, even if a log stream requests a more verbose one. Otherwise
        // sending a line to the stream would make Jetty log another line, in an endless loop.
        context.getLogger(JETTY).setLevel(threshold(JETTY, configured));
    }

    /** Returns the lowest level that a logger emits when the user has selected {@code selected}. */
    private static Level threshold(String logger, Level selected) {
        if (logger.equals(METRICS_LOGGER)) {
            return Level.INFO;
        }
        if (logger.startsWith(AGENT_LOGGER)) {
            return selected;
        }
        // Only errors from these libraries are logged by default. Jetty logs a warning for each malformed request, so
        // any client could fill the log. JRaft and JGroups are similarly noisy about lost connections and elections.
        if (logger.startsWith(JETTY)) {
            // Never enable Jetty's debug output, because it contains requests and their ACL tokens.
            return selected == Level.TRACE ? Level.INFO : Level.ERROR;
        }
        if (logger.startsWith(RAFT) || logger.startsWith(GOSSIP)) {
            return selected == Level.TRACE ? Level.DEBUG : Level.ERROR;
        }
        return selected.isGreaterOrEqual(Level.WARN) || selected == Level.TRACE ? selected : Level.WARN;
    }

    private static void attach(LoggerContext context, OutputStreamAppender<ILoggingEvent> appender, boolean json) {
        var lines = new LayoutWrappingEncoder<ILoggingEvent>();
        lines.setCharset(StandardCharsets.UTF_8);
        lines.setLayout(new LineLayout(context, json));
        lines.start();
        appender.setContext(context);
        appender.setEncoder(lines);
        appender.start();
        context.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME).addAppender(appender);
    }

    /**
     * Maps a logger name to a Consul-style subsystem name. For example, {@code registry.agent.http.HttpApi} becomes
     * {@code agent.http}, and a class in {@code registry.server.raft} becomes {@code agent.server.raft}.
     */
    static String subsystem(String logger) {
        int dot = logger.lastIndexOf('.');
        String name = dot < 0 ? logger : logger.substring(0, dot);
        if (name.startsWith("registry.agent")) {
            return name.substring("registry.".length());
        }
        return "agent." + name.replaceFirst("^registry\\.(common\\.)?", "");
    }

    /**
     * Wraps plain output, such as the startup banner or a library's message, in a JSON log line. Output that starts
     * with a brace is returned unchanged, and blank output is dropped.
     */
    public static byte[] jsonLine(byte[] text, boolean isStderr) {
        String message = new String(text, StandardCharsets.UTF_8).strip();
        if (message.isEmpty() || text[0] == '{') {
            return message.isEmpty() ? new byte[0] : text;
        }
        Logger logger = ((LoggerContext) LoggerFactory.getILoggerFactory()).getLogger(AgentLog.class);
        Level level = isStderr ? Level.ERROR : Level.INFO;
        var event = new LoggingEvent("", logger, level, message, null, null);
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
                + escapeControlCharacters(event.getFormattedMessage())
                + "\n"
                + (thrown == null ? "" : stackTrace(thrown));
    }

    /** Indents every line, so that the message of an exception cannot forge a log line. */
    private static String stackTrace(IThrowableProxy thrown) {
        var trace = new StringBuilder();
        for (String line : ThrowableProxyUtil.asString(thrown).split("\n", 0)) {
            for (String part : line.split("\t", -1)) {
                trace.append('\t').append(escapeControlCharacters(part));
            }
            trace.append('\n');
        }
        return trace.toString();
    }

    /** Escapes control characters, so that untrusted text such as a service name cannot forge log lines. */
    static String escapeControlCharacters(String text) {
        return CONTROL_CHARACTERS.matcher(text).replaceAll(character -> switch (character.group()) {
            case "\n" -> "\\\\n";
            case "\r" -> "\\\\r";
            case "\t" -> "\\\\t";
            default -> "\\\\u%04x".formatted((int) character.group().charAt(0));
        });
    }

    /**
     * The layout for the console and the log file. It omits events below the configured level. Such events reach the
     * layout while a log stream (see {@code tap}) uses a more verbose level.
     */
    private static final class LineLayout extends LayoutBase<ILoggingEvent> {
        private final boolean json;

        LineLayout(Context context, boolean json) {
            setContext(context);
            this.json = json;
        }

        @Override
        public String doLayout(ILoggingEvent event) {
            Level minLevel = threshold(event.getLoggerName(), configured(getContext()));
            return event.getLevel().isGreaterOrEqual(minLevel) ? line(event, json) : "";
        }
    }

    /**
     * A filter that drops the errors that JRaft logs when a leader has no connection to a peer. These errors are
     * expected in every failover, because the previous leader is down. They are also expected when a server is added
     * before the leader has connected to it. At trace level, the filter lets them through.
     */
    private static final class FailoverFilter extends TurboFilter {
        @Override
        public FilterReply decide(
                @Nullable Marker marker,
                Logger logger,
                Level level,
                @Nullable String format,
                Object @Nullable [] params,
                @Nullable Throwable cause) {
            boolean isExpected = level == Level.ERROR
                    && format != null
                    && logger.getName().startsWith(RAFT)
                    && FAILOVER_ERRORS.contains(format);
            return isExpected && !logger.isDebugEnabled() ? FilterReply.DENY : FilterReply.NEUTRAL;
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
                    || (logger.startsWith(JETTY) && !event.getLevel().isGreaterOrEqual(Level.WARN))) {
                return;
            }
            lines.accept(line(event, json));
        }
    }
}
