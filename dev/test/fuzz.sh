#!/bin/sh
# Runs the fuzz targets, the test classes named *Fuzzer, with Jazzer. `make fuzz` compiles them first.
#   dev/test/fuzz.sh SECONDS SEED [NAME...]    runs each target, or only the named ones, for SECONDS
# The corpus, the log and any failing input of a target are kept in target/fuzz/NAME.
set -eu
cd "$(dirname "$0")/../.."
JAZZER_VERSION=0.30.0
seconds=$1
seed=$2
shift 2

for artifact in jazzer jazzer-api; do
    [ -f "target/fuzz/$artifact-$JAZZER_VERSION.jar" ] ||
        mvn -q -N dependency:copy -Dartifact="com.code-intelligence:$artifact:$JAZZER_VERSION" -DoutputDirectory=target/fuzz
done
classpath=target/fuzz/jazzer-$JAZZER_VERSION.jar:target/fuzz/jazzer-api-$JAZZER_VERSION.jar
for module in api-spec test-support registry-common registry-rpc registry-server registry-agent; do
    classpath=$classpath:$module/target/test-classes:$module/target/classes
done

status=0
found=
for source in $(find ./*/src/test/java -name '*Fuzzer.java' | sort); do
    name=$(basename "$source" .java)
    case " ${*:-$name} " in *" $name "*) found=yes ;; *) continue ;; esac
    class=$(echo "$source" | sed 's|.*/src/test/java/||; s|\.java$||; s|/|.|g')
    work=target/fuzz/$name
    mkdir -p "$work/corpus"
    # The heap is small, so that a decoder that allocates a buffer for a forged length field fails with OutOfMemoryError.
    if "${JAVA_HOME:+$JAVA_HOME/bin/}java" -Xmx256m -XX:+UseSerialGC -XX:-OmitStackTraceInFastThrow \
        -XX:+EnableDynamicAgentLoading --enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow \
        -Dregistry.corpus="$work/corpus" -cp "$classpath:target/registry/lib/*" com.code_intelligence.jazzer.Jazzer \
        --target_class="$class" --instrumentation_includes='registry.**' --custom_hook_includes='registry.**' \
        --reproducer_path="$work" -artifact_prefix="$work/" -max_total_time="$seconds" -seed="$seed" \
        -timeout=60 -max_len=16384 "$work/corpus" >"$work/log" 2>&1; then
        echo "$name: $(grep '^Done ' "$work/log")"
    else
        echo "$name: FAILED, see $work/log"
        grep -A12 -E '^== Java Exception|ERROR' "$work/log" | head -40
        status=1
    fi
done
[ -n "$found" ] || { echo "no fuzz target is named $*" >&2; exit 2; }
exit $status
