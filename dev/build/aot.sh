#!/bin/sh
# Creates the ahead-of-time (AOT) caches of the distribution in $1. A cache contains loaded and linked classes,
# and the list of the methods that were compiled. Each one comes from a training run:
#   lib/agent.aot    one of three servers, which acts as both follower and leader
#   lib/cli.aot      a selection of CLI commands
#   lib/haproxy.aot  the commands status and reload of registry-haproxy
# The launcher uses a cache only with the JDK named in the cache's .jdk file. AOT=no skips the caches. A failure prints
# one line and does not fail the build, because the agent also starts without a cache.
set -u

if [ "${AOT-}" = no ]; then
    exit 0
fi

# All requests go to the loopback address, which a proxy cannot reach.
export no_proxy='*'

home=$(cd "$1" && pwd -P) || exit
work=$(mktemp -d) || exit
trained=
others=
# shellcheck disable=SC2086
trap 'if [ -n "$trained$others" ]; then kill -9 $trained $others; fi 2>/dev/null; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

remove_caches() {
    for name in agent cli haproxy; do
        rm -f "$home/lib/$name.aot" "$home/lib/$name.aot.config" "$home/lib/$name.aot.jdk"
    done
}

skip() {
    echo "no AOT cache: $1" >&2
    remove_caches
    exit 0
}

last_log_line() {
    grep -v 'AOT' "$work/$1.log" | tail -n 1
}

command -v curl >/dev/null || skip "curl is not installed"

# Each agent needs six ports below the ephemeral range: HTTP, DNS, RPC, LAN gossip, WAN gossip and HTTPS. curl exits
# with 7 if nothing listens on a port.
http=$((20000 + ($$ * 7) % 9000 / 10 * 10))
is_free() {
    curl -s -m 1 -o "$work/response" "http://127.0.0.1:$1"
    [ $? = 7 ]
}
until is_free "$http" && is_free $((http + 10)) && is_free $((http + 20)) && is_free $((http + 30)); do
    http=$((http + 40))
    [ "$http" -lt 32000 ] || skip "found no free ports"
done

_registry_home=$home
. "$home/lib/launcher.sh"
REGISTRY_JAVA=${REGISTRY_JAVA:-$JAVA_HOME}
find_java
export REGISTRY_JAVA

# Starts an agent. Arguments: its name, its first port, JVM options, and agent flags.
agent() {
    name=$1 port=$2 options=$3
    shift 3
    REGISTRY_JAVA_OPTS=$options "$home/bin/registry" agent -node "$name" -data-dir "$work/$name" -bind 127.0.0.1 -client 127.0.0.1 \
        -http-port "$port" -dns-port $((port + 1)) -server-port $((port + 2)) -serf-lan-port $((port + 3)) \
        -serf-wan-port $((port + 4)) -https-port $((port + 5)) \
        -config-file "$work/site.hcl" -retry-join "127.0.0.1:$((http + 3))" -retry-join "127.0.0.1:$((http + 13))" "$@" \
        >"$work/$name.log" 2>&1 &
}

remove_caches
# Train with the settings of a production cluster. The keys and the token exist only in the work directory.
(
    cd "$work" && "$home/bin/registry" tls ca create && "$home/bin/registry" tls cert create -server
) >"$work/tls.log" 2>&1 || skip "failed to create certificates: $(last_log_line tls)"
token=$(cat /proc/sys/kernel/random/uuid)
cat >"$work/site.hcl" <<EOF
encrypt                = "$(head -c 32 /dev/urandom | base64)"
ca_file                = "$work/consul-agent-ca.pem"
cert_file              = "$work/dc1-server-consul-0.pem"
key_file               = "$work/dc1-server-consul-0-key.pem"
verify_incoming_rpc    = true
verify_outgoing        = true
verify_server_hostname = true
acl {
  enabled        = true
  default_policy = "deny"
  tokens {
    initial_management = "$token"
    default            = "$token"
  }
}
service {
  name = "site"
  port = $http
  check {
    tcp      = "127.0.0.1:$http"
    interval = "10s"
  }
}
EOF
# Together, these scripts run often enough to be compiled.
# shellcheck disable=SC2046
echo "checks = [$(printf '{name = "script%s", args = ["echo"], interval = "1s"},' $(seq 10))]" >"$work/scripts.hcl"
# The launcher splits JVM options at spaces, which $home may contain.
ln -s "$home/lib" "$work/lib"
# An agent compiles the methods in its cache early, at the level that they reached here. Level 2 is cheap to compile and
# has almost no profiling code. A method that becomes hot is still profiled and compiled by C2.
agent agent "$http" "-XX:TieredStopAtLevel=2 -XX:AOTCacheOutput=$work/lib/agent.aot" -server -bootstrap-expect 3 \
    -config-file "$work/scripts.hcl"
server=$!
agent client $((http + 30)) -XX:TieredStopAtLevel=1
client=$!
trained=$server others=$client
for other in 1 2; do
    agent "other$other" $((http + other * 10)) -XX:TieredStopAtLevel=1 -server -bootstrap-expect 3
    others="$others $!"
done

# Prints the milliseconds that the agents have spent running or waiting for a CPU, including the child processes that
# write the caches.
# shellcheck disable=SC2086
cpu_time() {
    for pid in $trained $others; do
        for process in "$pid" $(cat /proc/"$pid"/task/*/children 2>/dev/null); do
            cat /proc/"$process"/task/*/schedstat 2>/dev/null
        done
    done | awk '{ns += $1 + $2} END {printf "%d", ns / 1000000}'
}

# Waits until the command $2... succeeds. On a busy host this can take a long time, so there is no fixed timeout. The wait
# fails with the message $1 if the agents are idle: running or waiting for a CPU for less than 3 of the last 30 seconds.
await() {
    failure=$1 tries=0 before=0
    shift
    until "$@"; do
        sleep 0.2
        tries=$((tries + 1))
        if [ $((tries % 150)) = 0 ]; then
            now=$(cpu_time)
            # The total CPU time drops when a process exits, so a drop does not mean that the agents are idle.
            if [ "$now" -ge "$before" ] && [ $((now - before)) -lt 3000 ]; then
                skip "$failure"
            fi
            before=$now
        fi
    done
}

has_leader() {
    kill -0 "$1" 2>/dev/null || skip "the agent did not start: $(last_log_line "$3")"
    leader=$(curl -sf -m 2 "http://127.0.0.1:$2/v1/status/leader") && [ "$leader" != '""' ]
}
await "no leader was elected" has_leader "$server" "$http" agent
await "no leader was elected" has_leader "$client" $((http + 30)) client
await "the token was not accepted" curl -sf -m 5 -o "$work/response" "http://127.0.0.1:$http/v1/acl/token/self"

# Sends a request and ignores the response.
call() {
    curl -s -m 5 -o "$work/response" "$@" || true
}

lead() {
    call -X POST "http://127.0.0.1:$http/v1/operator/raft/transfer-leader$1"
}

# Sends one of each kind of request that an agent typically serves in its first minutes.
use() {
    api=http://127.0.0.1:$1/v1
    call -X PUT -d '{"Name":"web","Port":'"$1"',"Check":{"HTTP":"'"$api"'/status/leader","Interval":"1s"}}' \
        "$api/agent/service/register"
    call -X PUT -d one "$api/kv/aot/key"
    for path in agent/self agent/members agent/services agent/checks catalog/nodes catalog/services catalog/service/web \
        'health/service/web?passing' health/node/agent health/state/any 'kv/aot/key' 'kv/aot?recurse' session/list status/peers \
        'kv/aot/key?index=1000000&wait=10ms' 'agent/metrics'; do
        call "$api/$path"
    done
    call "http://127.0.0.1:$1/ui/"
    call --http2 --insecure "https://127.0.0.1:$(($1 + 5))/v1/kv/aot/key"
}

# The JVM compiles a method after 256 calls.
repetitions=$(seq 300)

# Requests the URLs in $1 in turn, once for each repetition. The other arguments are options of curl.
repeat() {
    urls=$1
    shift
    for _ in $repetitions; do
        # shellcheck disable=SC2086
        printf 'url = "%s"\n' $urls
    done | curl -s -m 30 --fail-early --config - "$@" >/dev/null 2>&1
}

# Repeats the requests that applications send all day.
exercise() {
    api=http://127.0.0.1:$1/v1
    repeat "$api/agent/service/deregister/app $api/agent/service/register" -X PUT \
        -d '{"Name":"app","Tags":["v1"],"Port":80,"Check":{"TTL":"1h"}}'
    repeat "$api/agent/check/warn/service:app $api/agent/check/pass/service:app" -X PUT
    call -X PUT -d '{"TTL":"1m"}' "$api/session/create"
    session=$(sed -n 's/.*"ID":"\([^"]*\)".*/\1/p' "$work/response")
    repeat "$api/session/renew/$session" -X PUT
    repeat "$api/kv/aot/key $api/kv/aot/lock?acquire=$session $api/kv/aot/lock?release=$session" -X PUT -d value
    repeat "$api/kv/aot/key $api/health/service/app?passing $api/health/state/any" --compressed
    call -X PUT "$api/session/destroy/$session"

    # A change wakes the first set of blocking queries. Before that, curl closes the second set after a second.
    index=$(curl -sI -m 5 -X GET "$api/health/service/app" | sed -n 's/^X-Consul-Index: \([0-9]*\).*/\1/p')
    repeat "$api/health/service/app?index=$index" --parallel --parallel-immediate --parallel-max 300 &
    repeat "$api/health/service/app?index=$index" --parallel --parallel-immediate --parallel-max 300 -m 1
    call -X PUT "$api/agent/check/warn/service:app"
    wait $!

    # Query the address of app.service.consul over TCP.
    for _ in $repetitions; do
        printf '\0\044\0\1\1\0\0\1\0\0\0\0\0\0\3app\7service\6consul\0\0\1\0\1'
    done | call -m 2 "telnet://127.0.0.1:$(($1 + 1))"
}

# Together, these checks run often enough to be compiled.
for number in $(seq 15); do
    call -X PUT -d '{"Name":"checked'"$number"'","Checks":[{"TCP":"127.0.0.1:'$((http + 30))'","Interval":"1s"},
        {"HTTP":"http://127.0.0.1:'$((http + 30))'/v1/status/leader","Interval":"1s"}]}' \
        "http://127.0.0.1:$http/v1/agent/service/register"
done

self=$(curl -s -m 5 "http://127.0.0.1:$http/v1/agent/self" | sed -n 's/.*"NodeID":"\([^"]*\)".*/\1/p')
lead "?id=$self"
use $((http + 30))
use "$http"
exercise $((http + 30))
repeat "https://127.0.0.1:$((http + 5))/v1/kv/aot/key" --insecure --http1.1 --no-sessionid -H 'Connection: close'
(
    set_heap 256m -XX:TieredStopAtLevel=1 -Djdk.reflect.useNativeAccessorOnly=true "-XX:AOTCacheOutput=$work/lib/cli.aot"
    export CONSUL_HTTP_ADDR="127.0.0.1:$http" CONSUL_CACERT="$work/consul-agent-ca.pem"
    exec_java registry.cli.AotTrainingMain "$home/lib/registry-cli.jar" members 'members -format=json' info 'catalog nodes' 'catalog services' \
        'kv put aot/command' 'kv get aot/command' 'lock aot/job true' 'operator raft list-peers' status 'why web' \
        "members -http-addr=https://127.0.0.1:$((http + 5))"
) >"$work/cli.log" 2>&1 || true
lead ""
exercise "$http"
for port in "$http" $((http + 30)); do
    api=http://127.0.0.1:$port/v1
    call -X PUT -d two "$api/kv/aot/key"
    call "$api/kv/aot/key"
    call -X PUT "$api/agent/service/deregister/web"
    call -X DELETE "$api/kv/aot?recurse"
done

# The JVM writes its cache when it exits.
# shellcheck disable=SC2086
kill -TERM $trained
have_exited() {
    ! kill -0 "$server" 2>/dev/null
}
await "the training run did not exit" have_exited
trained=
(
    set_heap 1g -XX:TieredStopAtLevel=1 -Djdk.reflect.useNativeAccessorOnly=true "-XX:AOTCacheOutput=$work/lib/haproxy.aot"
    exec_java registry.haproxy.AotTrainingMain "$home/lib/registry-haproxy.jar" "$work/haproxy"
) >"$work/haproxy.log" 2>&1 || true
for name in agent cli haproxy; do
    made=$home/lib/$name.aot
    [ -s "$made" ] || skip "the training run wrote no cache: $(last_log_line "$name")"
    printf '%s\n' "$_registry_jdk_build" >"$made.jdk"
    # Evict the file from the page cache. A file that was just written is cached in 2 MB folios, which the kernel maps
    # into a process in full. That adds 18 MB to the RSS of each process until the next boot.
    sync "$made" && dd if="$made" iflag=nocache count=0 2>/dev/null || true
done
