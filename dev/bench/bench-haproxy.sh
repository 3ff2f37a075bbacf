#!/usr/bin/env bash
# Benchmarks HAProxy and registry-haproxy under load and faults, which takes about 45 minutes. Prints a table and saves
# it as target/bench-haproxy.md. Requires JAVA_HOME and HAProxy 2.6 or later.
#   BENCH_RUNS=1             the number of runs of each measurement (default: 5)
#   BENCH_ROWS=faults,hop    the sections to run: checks, faults, frozen, changes, hostile, reloads, scale, lag,
#                            reload-lag, idle, hop
set -eu

command -v haproxy >/dev/null || {
    echo "HAProxy is not installed: install the package haproxy" >&2
    exit 1
}
# shellcheck disable=SC2086 # MAVEN_ARGS is a list.
mvn -q ${MAVEN_ARGS-} -T1 -DskipDistribution -pl it-tests -am test-compile dependency:build-classpath \
    -Dmdep.outputFile="$PWD/target/bench-haproxy.classpath" -Dmdep.includeScope=test

# Each request in flight uses a connection, and requests accumulate while a backend is frozen.
ulimit -n "$(ulimit -H -n)"
exec "$JAVA_HOME/bin/java" -XX:+UseSerialGC -Xmx1g -Dregistry.home=target/registry \
    -cp "it-tests/target/test-classes:it-tests/target/classes:$(cat target/bench-haproxy.classpath)" \
    registry.it.haproxy.HaproxyBench target/bench-haproxy target/bench-haproxy.md
