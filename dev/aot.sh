#!/bin/sh
# Makes the start-up caches of the distribution $1, which hold loaded and linked classes: lib/server.aot from a training run of one of
# three servers, which follows and leads; lib/client.aot from one of a client agent, which needs a third fewer; and lib/cli.aot for
# commands, from some of them.
# The launcher uses a cache only with the JDK that its .jdk file names. AOT=no leaves all out.
# A failure is told in one line and is no failure of the build: the agent starts without the cache, only slower.
set -u

if [ "${AOT-}" = no ]; then
    exit 0
fi

home=$(cd "$1" && pwd -P) || exit
work=$(mktemp -d) || exit
trained=
others=
# shellcheck disable=SC2086
trap 'if [ -n "$trained$others" ]; then kill -9 $trained $others; fi 2>/dev/null; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

remove_caches() {
    for name in server client cli; do
        rm -f "$home/lib/$name.aot" "$home/lib/$name.aot.config" "$home/lib/$name.aot.jdk"
    done
}

skip() {
    echo "no AOT cache: $1" >&2
    remove_caches
    exit 0
}

last_words() {
    grep -v 'AOT' "$work/$1.log" | tail -n 1
}

command -v curl >/dev/null || skip "curl is not installed"

# Five ports for each below the range of outgoing connections: HTTP, DNS, RPC, gossip, gossip over the WAN.
# curl answers 7 where nobody listens.
http=$((20000 + ($$ * 7) % 9000 / 10 * 10))
is_free() {
    curl -s -m 1 -o "$work/answer" "http://127.0.0.1:$1"
    [ $? = 7 ]
}
until is_free "$http" && is_free $((http + 10)) && is_free $((http + 20)) && is_free $((http + 30)); do
    http=$((http + 40))
done

. "$home/lib/launcher.sh"
REGISTRY_JAVA=${REGISTRY_JAVA:-$JAVA_HOME}
find_java
export REGISTRY_JAVA

# Starts an agent: its name, its first port, options for the JVM, and flags.
agent() {
    name=$1 port=$2 options=$3
    shift 3
    REGISTRY_JAVA_OPTS=$options "$home/bin/registry" agent -node "$name" -data-dir "$work/$name" -bind 127.0.0.1 -client 127.0.0.1 \
        -http-port "$port" -dns-port $((port + 1)) -server-port $((port + 2)) -serf-lan-port $((port + 3)) \
        -serf-wan-port $((port + 4)) -config-file "$work/site.hcl" -retry-join "127.0.0.1:$((http + 3))" -retry-join "127.0.0.1:$((http + 13))" "$@" \
        >"$work/$name.log" 2>&1 &
}

remove_caches
# What most sites configure.
cat >"$work/site.hcl" <<EOF
encrypt = "$(head -c 32 /dev/zero | base64)"
service {
  name = "site"
  port = $http
  check {
    tcp      = "127.0.0.1:$http"
    interval = "10s"
  }
}
EOF
agent server "$http" "-XX:AOTCacheOutput=$home/lib/server.aot" -server -bootstrap-expect 3
server=$!
agent client $((http + 30)) "-XX:AOTCacheOutput=$home/lib/client.aot"
client=$!
trained="$server $client"
for other in 1 2; do
    agent "other$other" $((http + other * 10)) "" -server -bootstrap-expect 3
    others="$others $!"
done

# Milliseconds for which the agents have run or waited for a CPU, and the process in which each writes its cache.
# shellcheck disable=SC2086
cpu_time() {
    for pid in $trained $others; do
        for process in "$pid" $(cat /proc/"$pid"/task/*/children 2>/dev/null); do
            cat /proc/"$process"/task/*/schedstat 2>/dev/null
        done
    done | awk '{ns += $1 + $2} END {printf "%d", ns / 1000000}'
}

# Waits until the command $2 succeeds, else tells $1. On a busy machine that may take long, so it waits as long as they want a CPU: for
# a tenth of each half minute.
await() {
    failure=$1 tries=0 before=0
    shift
    until "$@"; do
        sleep 0.2
        tries=$((tries + 1))
        if [ $((tries % 150)) = 0 ]; then
            now=$(cpu_time)
            # It is less when one of them has ended.
            if [ "$now" -ge "$before" ] && [ $((now - before)) -lt 3000 ]; then
                skip "$failure"
            fi
            before=$now
        fi
    done
}

has_leader() {
    kill -0 "$1" 2>/dev/null || skip "the agent did not start: $(last_words "$3")"
    leader=$(curl -sf -m 2 "http://127.0.0.1:$2/v1/status/leader") && [ "$leader" != '""' ]
}
await "there is no leader" has_leader "$server" "$http" server
await "there is no leader" has_leader "$client" $((http + 30)) client

# What an answer says does not matter here.
call() {
    curl -s -m 5 -o "$work/answer" "$@" || true
}

lead() {
    call -X POST "http://127.0.0.1:$http/v1/operator/raft/transfer-leader$1"
}

# One of each kind that a node does in its first minutes.
use() {
    api=http://127.0.0.1:$1/v1
    call -X PUT -d '{"Name":"web","Port":'"$1"',"Check":{"HTTP":"'"$api"'/status/leader","Interval":"1s"}}' \
        "$api/agent/service/register"
    call -X PUT -d '{"Name":"tcp","TCP":"127.0.0.1:'"$1"'","Interval":"1s"}' "$api/agent/check/register"
    call -X PUT -d one "$api/kv/aot/key"
    call -X PUT -d '{"Name":"aot","TTL":"30s"}' "$api/session/create"
    for path in agent/self agent/members agent/services agent/checks catalog/nodes catalog/services catalog/service/web \
        'health/service/web?passing' health/node/server health/state/any 'kv/aot/key' 'kv/aot?recurse' session/list status/peers \
        'health/service/web?index=1&wait=1s' 'kv/aot/key?index=1000000&wait=1s' 'agent/metrics'; do
        call "$api/$path"
    done
    call "http://127.0.0.1:$1/ui/"
    # The address of web.service.consul, asked over TCP.
    printf '\0\044\0\1\1\0\0\1\0\0\0\0\0\0\3web\7service\6consul\0\0\1\0\1' | call "telnet://127.0.0.1:$(($1 + 1))"
}

self=$(curl -s -m 5 "http://127.0.0.1:$http/v1/agent/self" | sed -n 's/.*"NodeID":"\([^"]*\)".*/\1/p')
lead "?id=$self"
use $((http + 30))
use "$http"
(
    cache=
    set_heap 256m -XX:TieredStopAtLevel=1 "-XX:AOTCacheOutput=$home/lib/cli.aot"
    export CONSUL_HTTP_ADDR="127.0.0.1:$http"
    exec_java registry.cli.AotTrainingMain "$home/lib/registry-cli.jar" members 'members -format=json' info 'catalog nodes' 'catalog services' \
        'kv put aot/command' 'kv get aot/command' 'operator raft list-peers'
) >"$work/cli.log" 2>&1 || true
lead ""
for port in "$http" $((http + 30)); do
    api=http://127.0.0.1:$port/v1
    call -X PUT -d two "$api/kv/aot/key"
    call "$api/kv/aot/key"
    call -X PUT "$api/agent/service/deregister/web"
    call -X DELETE "$api/kv/aot?recurse"
done

# Each writes its cache when it ends.
# shellcheck disable=SC2086
kill -TERM $trained
have_ended() {
    ! kill -0 "$server" 2>/dev/null && ! kill -0 "$client" 2>/dev/null
}
await "the training run did not end" have_ended
trained=
for name in server client cli; do
    made=$home/lib/$name.aot
    [ -s "$made" ] || skip "the training run left none: $(last_words "$name")"
    printf '%s\n' "$jdk_build" >"$made.jdk"
    # Just written it would stay in the kernel's cache in pieces of two megabytes, of which a reader maps all: 18 MB more in each
    # process than after the next boot.
    sync "$made" && dd if="$made" iflag=nocache count=0 2>/dev/null || true
done
