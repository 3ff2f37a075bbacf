# shellcheck shell=sh
# shellcheck disable=SC3045 # dash, Bash and BusyBox support the options of ulimit.
# Functions shared by the launchers in bin, which set $_registry_home and then source this file. The functions use shell
# builtins where possible, to keep startup fast.
#
# Start every variable name with _registry_, or use for_java. A shell exports its new value of an inherited variable, so
# any other name could overwrite a variable that the user passes to a script.

: "${_registry_home:?}"
_registry_cache=
_registry_jvm_flags=
_registry_user_flags=${REGISTRY_JAVA_OPTS-}

# As Go does, treat a closed standard output as /dev/null. Writing to it would fail the command.
true 2>/dev/null 9>&1 || exec >/dev/null

# Sets $_registry_jdk_major and $_registry_jdk_build from the release file of the JDK in $1. Fails if $1 is not a JDK.
read_release() {
    _registry_jdk_major=0 _registry_jdk_build=
    [ -x "$1/bin/java" ] && [ -r "$1/release" ] || return 1
    while IFS='="' read -r _registry_name _registry_unused _registry_value _registry_unused; do
        case $_registry_name in
            IMPLEMENTOR | JAVA_RUNTIME_VERSION) _registry_jdk_build="$_registry_jdk_build $_registry_name=$_registry_value" ;;
            JAVA_VERSION)
                # Stop here: the rest of the file is long, and the shell reads it one byte at a time.
                _registry_jdk_major=${_registry_value%%[!0-9]*}
                return
                ;;
        esac
    done <"$1/release"
}

# Sets $_registry_java to REGISTRY_JAVA, the bundled runtime, or the first Java 25 or later in JAVA_HOME, PATH and
# /usr/lib/jvm, in that order. Exits with an error if there is none.
find_java() {
    if [ -n "${REGISTRY_JAVA-}" ]; then
        if [ -d "$REGISTRY_JAVA" ]; then
            _registry_java=$REGISTRY_JAVA/bin/java
        else
            _registry_java=$REGISTRY_JAVA
        fi
        if ! [ -x "$_registry_java" ]; then
            printf '%s\n' "registry: REGISTRY_JAVA=\"$REGISTRY_JAVA\" is not a java program" >&2
            exit 1
        fi
        read_release "${_registry_java%/bin/java}" || true
        return
    fi
    if read_release "$_registry_home/runtime"; then
        _registry_java=$_registry_home/runtime/bin/java
        return
    fi
    if [ -n "${JAVA_HOME-}" ] && read_release "$JAVA_HOME" && [ "$_registry_jdk_major" -ge 25 ]; then
        _registry_java=$JAVA_HOME/bin/java
        return
    fi
    if _registry_on_path=$(command -v java) && _registry_on_path=$(readlink -f -- "$_registry_on_path") \
        && read_release "${_registry_on_path%/bin/java}" && [ "$_registry_jdk_major" -ge 25 ]; then
        _registry_java=$_registry_on_path
        return
    fi
    for _registry_jdk in /usr/lib/jvm/*; do
        if read_release "$_registry_jdk" && [ "$_registry_jdk_major" -ge 25 ]; then
            _registry_java=$_registry_jdk/bin/java
            return
        fi
    done
    echo "registry needs Java 25 or newer: install it (Debian 13: openjdk-25-jre-headless) or set JAVA_HOME" >&2
    exit 1
}

# Selects the AOT cache $1 if it was created with this JDK build. The JVM would reject any other cache.
use_cache() {
    [ -r "$1" ] && [ -r "$1.jdk" ] && IFS= read -r _registry_made_by <"$1.jdk" || return 0
    if [ "$_registry_made_by" = "$_registry_jdk_build" ]; then
        _registry_cache=$1
    fi
}

# Sets the environment variable $1 to $2 for the JVM, or unsets it if $2 is missing. HostEnvironment restores the original
# for child processes. It is saved as "=VALUE", or as an empty string if the variable was unset.
for_java() {
    eval "export _registry_saved_$1=\"\${$1+=\$$1}\""
    if [ $# = 2 ]; then
        export "$1=$2"
    else
        unset "$1"
    fi
}

# Selects the serial collector with a small heap of at most $1. The other arguments are JVM flags, without spaces.
# AOTReplayTraining is off, because compiling the training run's hot methods takes longer than most commands run.
set_heap() {
    _registry_jvm_flags="-XX:+UseSerialGC -XX:MaxNewSize=24m -Xmx$1 -XX:-AOTReplayTraining"
    shift
    _registry_jvm_flags="$_registry_jvm_flags $*"
}

# Runs a command as a child process, forwards signals to it, and exits with its status. PID 1 of a container inherits
# orphaned processes. A waiting shell reaps them, whereas the JVM would leave zombies.
run_as_child() {
    # Dash gives a background command /dev/null as input before it applies redirections, so copy the input first.
    { command exec 9<&0; } 2>/dev/null || exec 9</dev/null
    "$@" <&9 9<&- &
    _registry_child=$!
    for _registry_signal in HUP INT QUIT TERM USR1; do
        # shellcheck disable=SC2064
        trap "kill -$_registry_signal $_registry_child" "$_registry_signal"
    done
    while :; do
        wait $_registry_child
        _registry_code=$?
        kill -0 $_registry_child 2>/dev/null || exit $_registry_code
    done
}

# Runs the main class $1 from the jar $2 with the remaining arguments, and does not return. The JVM replaces the shell,
# unless the shell is PID 1 (see run_as_child).
exec_java() {
    _registry_main=$1 _registry_jar=$2
    shift 2
    set -f
    # Use one malloc arena to save memory.
    for_java MALLOC_ARENA_MAX "${MALLOC_ARENA_MAX:-1}"
    # Use UTF-8 and English system messages regardless of the locale. SystemError recognizes errors by their message.
    for_java LC_ALL C.UTF-8
    for_java LANGUAGE
    # Ignore JVM options that are set for other applications on the host, such as a debug port or a 4 GB heap.
    for_java JAVA_TOOL_OPTIONS
    for_java JDK_JAVA_OPTIONS
    for_java _JAVA_OPTIONS
    # The JVM raises its open file limit to the hard limit. Remember the original soft limit for child processes.
    _registry_files=$(ulimit -Sn)
    [ "$_registry_files" != "$(ulimit -Hn)" ] || _registry_files=
    # Reasons for the JVM options:
    # - UsePerfData is off to avoid /tmp/hsperfdata and a thread that wakes up 20 times per second. jcmd still works.
    # - The JVM logs its warnings to standard error. By default, they would be mixed into a command's output.
    # - The collector and the class path must match those of the AOT training run (dev/build/aot.sh).
    # - Compact object headers are off. They would save a tenth of the heap, but the class alignment that they require
    #   costs an extra 3 MB for 8,000 classes.
    # - AOTAdapterCaching is off, because it stores machine code for the CPU that created the cache (JDK-8388703).
    # - ArchiveRelocationMode=0 maps the AOT cache at its preferred address, so that its read-only half stays shared.
    # - UseBASE64Intrinsics is off, because C2's decoder overflows the heap before Java 25.0.5.1 (CVE-2026-114938).
    # - referencesPerCacheLine keeps Jetty from starting JMX, and the FALLBACK locale provider keeps Jackson from
    #    loading locale data. Together they save 3 MB and 0.2 s of CPU time.
    # - Listeners ignore SNI, because they have one certificate and the JDK would reject a name with an underscore.
    # - use_unsafe_pre22_gencode suppresses a warning about JRaft that an operator cannot act on. ADR 7 describes the risk.
    _registry_run='exec'
    [ $$ != 1 ] || _registry_run=run_as_child
    # shellcheck disable=SC2086 # The JVM options are lists.
    $_registry_run "$_registry_java" -Xms16m -XX:-UseBASE64Intrinsics \
        -XX:-UsePerfData -XX:+UnlockDiagnosticVMOptions -XX:-AOTAdapterCaching \
        -XX:ArchiveRelocationMode=0 $_registry_jvm_flags \
        ${_registry_cache:+"-XX:AOTCache=$_registry_cache"} -Xlog:disable -Xlog:all=warning,aot=off,cds=off:stderr \
        --enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow \
        -Dorg.eclipse.jetty.util.referencesPerCacheLine=16 -Djava.locale.providers=FALLBACK \
        -Dstdout.encoding=UTF-8 -Dstderr.encoding=UTF-8 -Dcom.google.protobuf.use_unsafe_pre22_gencode=true \
        "-Dregistry.command=${0##*/}" "-Dregistry.launcher=$0" "-Dregistry.files=$_registry_files" \
        '-Djdk.serialFilter=!*' "-Djava.security.properties=$_registry_home/lib/java.security" \
        "-Djava.library.path=$_registry_home/lib/native" -Djdk.tls.server.disableExtensions=server_name \
        $_registry_user_flags -cp "$_registry_jar" "$_registry_main" "$@"
}
