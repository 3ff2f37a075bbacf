#!/usr/bin/env bash
# Runs a demo on this host: an agent, three HTTP backends, HAProxy and registry-haproxy. Ctrl-C stops all of them.
#   dev/run.sh            starts the demo (make run builds first)
#   dev/run.sh start 2    restarts backend 2 of a running demo
#   SITES=2               adds a second datacenter with backends 4 to 6
#   RUN_SECONDS=20        stops the demo after this many seconds, for use in scripts
set -u
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1
export PATH=$PATH:/usr/sbin:/sbin

dir=$PWD/target/run
home=$PWD/target/registry
# A running demo holds a lock on this file. The PID in run.pid proves nothing, because a new container reuses PIDs.
lock=$PWD/target/run.lock
declare -A pids=()
stopping=

say() { printf '%s\n' "$*"; }
die() {
    printf 'make run: %s\n' "$*" >&2
    exit 1
}

# Succeeds if a process listens on TCP or UDP port $1, on any address.
taken() {
    local hex
    printf -v hex ':%04X' "$1"
    while read -r _ address _ state _; do
        if [[ $address == *"$hex" && ($state == 0A || $state == 07) ]]; then
            return 0
        fi
    done < <(cat /proc/net/tcp /proc/net/tcp6 /proc/net/udp /proc/net/udp6 2>/dev/null)
    return 1
}

declare -A chosen=()
# Sets the variable $1 to the first free port from $2 upward. $3 describes the port's purpose.
port() {
    local wanted=$2 free=$2
    while taken "$free" || [[ -n ${chosen[$free]-} ]]; do
        free=$((free + 1))
    done
    if [[ $free != "$wanted" ]]; then
        say "port $wanted is in use: using port $free for $3"
    fi
    chosen[$free]=1
    printf -v "$1" %s "$free"
}

# Stops the processes left behind by a demo that was killed. A process qualifies only if its command line contains the
# demo's directory.
sweep() {
    local file name pid
    for file in "$dir"/*.pid; do
        [[ -r $file ]] && read -r pid <"$file" || continue
        if [[ $pid =~ ^[0-9]+$ && -r /proc/$pid/cmdline ]] && tr '\0' '\n' <"/proc/$pid/cmdline" | grep -qF "$dir"; then
            name=${file##*/}
            say "stopping ${name%.pid} from an earlier run: pid $pid"
            kill "$pid" 2>/dev/null
            for _ in {1..50}; do
                [[ -d /proc/$pid ]] || break
                sleep 0.1
            done
            kill -9 "$pid" 2>/dev/null
        fi
    done
}

# Starts the command $2... in the background under the name $1, and appends its output to $1.log.
start() {
    local name=$1
    shift
    "$@" >>"$dir/$name.log" 2>&1 </dev/null 9>&- &
    pids[$name]=$!
    echo "$!" >"$dir/$name.pid"
    # Suppress the shell's message when the process exits. check_children reports the exit.
    disown
}

backend() {
    local number=$1 backend_dir=$dir/backend-$1
    mkdir -p "$backend_dir"
    echo "Hello from backend $number" >"$backend_dir/index.html"
    start "backend-$number" "$java" -Xmx24m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 \
        -m jdk.httpserver -b 127.0.0.1 -p "$((backends[number]))" -d "$backend_dir" -o none
}

# Prints the body of GET http://127.0.0.1:$1$2. Succeeds only if the status is 200.
get() {
    local line status=
    exec 3<>"/dev/tcp/127.0.0.1/$1" || return 1
    printf 'GET %s HTTP/1.0\r\nHost: localhost\r\n\r\n' "$2" >&3
    read -r -t 5 -u 3 _ status _
    while IFS= read -r -t 5 -u 3 line && [[ $line != $'\r' ]]; do :; done
    cat <&3
    exec 3>&-
    [[ $status == 200 ]]
} 2>/dev/null

# Waits at most $2 tenths of a second for the command $3... to succeed. On a timeout, exits with the message $1.
await() {
    local what=$1 tenths=$2
    shift 2
    while ! "$@" >/dev/null 2>&1; do
        if ((tenths-- <= 0)); then
            tail -n 15 "$dir"/*.log >&2
            die "$what. The complete logs are in $dir"
        fi
        check_children
        sleep 0.1
    done
}

# Reports processes that have exited. If such a process is not a backend, the demo stops with an error.
check_children() {
    local name
    for name in "${!pids[@]}"; do
        if ! kill -0 "${pids[$name]}" 2>/dev/null; then
            if [[ $name == backend-* ]]; then
                unset "pids[$name]"
                rm -f "$dir/$name.pid"
                say "$name has exited. To restart it:   dev/run.sh start ${name#backend-}"
            else
                unset "pids[$name]"
                tail -n 20 "$dir/$name.log" >&2
                die "$name exited unexpectedly. The end of its log is shown above"
            fi
        fi
    done
}

stop() {
    local code=$? name
    [[ -z $stopping ]] || return
    stopping=1
    trap '' INT TERM HUP PIPE
    ((${#pids[@]} == 0)) || say "stopping"
    # Stop registry-haproxy first, which also stops HAProxy, and then the agents and backends that they depend on.
    for name in registry-haproxy agent agent-2 backend-{1..6}; do
        [[ -n ${pids[$name]-} ]] || continue
        kill "${pids[$name]}" 2>/dev/null
        for _ in {1..100}; do
            kill -0 "${pids[$name]}" 2>/dev/null || break
            sleep 0.1
        done
        kill -9 "${pids[$name]}" 2>/dev/null
        rm -f "$dir/$name.pid"
    done
    rm -rf "$dir/run.pid" "$short"
    exit "$code"
}

if [[ ${1-} == start ]]; then
    [[ -e $lock ]] && ! flock -n "$lock" true || die "the demo is not running. To start it: make run"
    [[ ${2-} =~ ^[1-6]$ && -d $dir/backend-$2 ]] || die "unknown backend \"${2-}\": expected dev/run.sh start 1, 2 or 3"
    touch "$dir/start-$2"
    say "starting backend $2"
    exit 0
fi
mkdir -p "$dir"
[[ $# == 0 ]] || die "unknown argument \"$1\""
sites=${SITES:-1}
[[ $sites == [12] ]] || die "SITES=$sites: expected 1 or 2"
[[ -x $home/bin/registry ]] || die "target/registry is not built: make build"
command -v haproxy >/dev/null || die "HAProxy is not installed. To install it: make run"

exec 9>"$lock"
# The short-lived children of a demo that was just killed may still hold the lock.
flock -w 1 9 || die "already running: pid $(cat "$dir/run.pid" 2>/dev/null)"
sweep
rm -rf "$dir"
mkdir -p "$dir/consul.d"
chmod 700 "$dir/consul.d"
echo $$ >"$dir/run.pid"

_registry_home=$home
. "$home/lib/launcher.sh"
find_java
java=$_registry_java

declare http dns server serf_lan serf_wan frontend http2 dns2 server2 serf_lan2
port http 8500 "the HTTP API"
port dns 8600 "DNS"
port server 8300 "the server"
port serf_lan 8301 "gossip"
port serf_wan 8302 "gossip (WAN)"
port frontend 9000 "HAProxy"
other=
backup=
if ((sites == 2)); then
    port http2 9500 "the HTTP API of dc2"
    port dns2 9600 "DNS of dc2"
    port server2 9300 "the server of dc2"
    port serf_lan2 9301 "gossip of dc2"
    other=", \"retry_join_wan\": [\"127.0.0.1:$server\", \"127.0.0.1:$server2\"]"
    backup="    backup: dc2"
    mkdir -p "$dir/consul.d-2"
    chmod 700 "$dir/consul.d-2"
    cat >"$dir/consul.d-2/agent.json" <<END
{
  "bind_addr": "127.0.0.1",
  "datacenter": "dc2"$other,
  "ports": {"http": $http2, "dns": $dns2, "server": $server2, "serf_lan": $serf_lan2, "serf_wan": $serf_wan},
  "ui_config": {"enabled": true}
}
END
fi
declare -a backends=(0)
for ((number = 1; number <= 3 * sites; number++)); do
    port "backends[$number]" $((8080 + number)) "backend $number"
    cat >"$dir/consul.d$( ((number > 3)) && echo -2)/web-$number.json" <<END
{
  "service": {
    "id": "web-$number",
    "name": "web-frontend",
    "tags": ["rails"],
    "address": "127.0.0.1",
    "port": ${backends[number]},
    "check": {
      "http": "http://127.0.0.1:${backends[number]}/",
      "interval": "2s",
      "timeout": "1s"
    }
  }
}
END
done
cat >"$dir/consul.d/agent.json" <<END
{
  "bind_addr": "127.0.0.1"$other,
  "ports": {"http": $http, "dns": $dns, "server": $server, "serf_lan": $serf_lan, "serf_wan": $serf_wan},
  "ui_config": {"enabled": true}
}
END
# HAProxy needs short paths without spaces, which neither the checkout nor TMPDIR guarantees.
short=$(mktemp -d /tmp/registry-demo.XXXXXX) && ln -s "$dir" "$short/run" || exit
cat >"$dir/haproxy.yaml" <<END
agents: ["http://127.0.0.1:$http"]
data_dir: $short/run/registry-haproxy
haproxy:
  config: haproxy.cfg
  socket: $short/run/haproxy.sock
  master_socket: $short/run/haproxy-master.sock
services:
  web-frontend:
    bind: 127.0.0.1:$frontend
$backup
END

trap stop EXIT
trap 'exit 0' INT TERM HUP PIPE
# Give each process its own process group. Ctrl-C then reaches only this script, which stops them in order.
set -m

for ((number = 1; number <= 3 * sites; number++)); do
    backend "$number"
done
start agent "$home/bin/registry" agent -server -bootstrap-expect 1 -node agent-one \
    -data-dir "$dir/data" -config-dir "$dir/consul.d"
((sites == 1)) || start agent-2 "$home/bin/registry" agent -server -bootstrap-expect 1 -node agent-two \
    -data-dir "$dir/data-2" -config-dir "$dir/consul.d-2"
start registry-haproxy "$home/bin/registry-haproxy" run -exec -config "$dir/haproxy.yaml"

passing() { get "$http" "/v1/health/service/web-frontend?passing&dc=$1" | grep -o '"ID":"web-[1-6]"' | sort -u | wc -l | grep -qx 3; }
in_sync() { "$home/bin/registry-haproxy" status -config "$dir/haproxy.yaml" | grep -q "127.0.0.1:${backends[6]} .* up "; }
await "timed out waiting for three healthy instances" 300 passing dc1
await "timed out waiting for HAProxy to respond" 300 get "$frontend" /
if ((sites == 2)); then
    await "timed out waiting for three healthy instances of dc2" 300 passing dc2
    await "timed out waiting for HAProxy to add the instances of dc2" 300 in_sync
fi

registry=target/registry/bin/registry
if [[ $java -ef target/jdk/lib/jvm/bin/java ]]; then
    registry="JAVA_HOME=target/jdk/lib/jvm $registry"
fi
address=
if [[ $http != 8500 ]]; then
    address=" -http-addr=127.0.0.1:$http"
fi
more=
if ((sites == 2)); then
    more="
dc2 has backends 4 to 6 and a web UI at http://127.0.0.1:$http2/ui/. Traffic fails over to dc2 when all backends of dc1 are down:
  kill -9 \$(cat target/run/backend-[123].pid)   # requests still succeed: curl http://127.0.0.1:$frontend/
"
fi
cat <<END

  web UI          http://127.0.0.1:$http/ui/
  HAProxy         http://127.0.0.1:$frontend/
  HTTP API        http://127.0.0.1:$http/v1/catalog/services
  definitions     target/run/consul.d    configuration   target/run/haproxy.cfg    logs   target/run/*.log

Try, in another terminal:
  curl -s http://127.0.0.1:$http/v1/catalog/service/web-frontend
  kill -9 \$(cat target/run/backend-2.pid)       # requests still succeed: curl http://127.0.0.1:$frontend/
  $registry why$address web-frontend
To restart the backend:
  dev/run.sh start 2
$more
Press Ctrl-C to stop the demo.
END

end=$((SECONDS + ${RUN_SECONDS:-2147483}))
while ((SECONDS < end)); do
    sleep 0.2
    check_children
    for ((number = 1; number <= 3 * sites; number++)); do
        if [[ -e $dir/start-$number ]]; then
            rm -f "$dir/start-$number"
            if [[ -z ${pids[backend-$number]-} ]]; then
                backend "$number"
                say "restarted backend-$number: pid ${pids[backend-$number]}"
            fi
        fi
    done
done
