#!/usr/bin/env bash
# Runs a demo cluster until Ctrl-C. Host N (1 to 3) has the address 127.0.0.N and two processes: the server agentN and
# the HTTP backend webN. HAProxy, registry-haproxy and a watch run beside the hosts. All files are in target/run.
#   dev/run.sh                     starts the demo (make run builds first)
#   dev/run.sh kill webN|hostN     kills a backend or a whole host, and waits until the catalog shows the failure
#   dev/run.sh start webN|hostN    starts it again, and waits until it receives traffic
#   RUN_SECONDS=20                 stops the demo this many seconds after it is ready, for use in scripts
set -u
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1
export PATH=$PATH:/usr/sbin:/sbin

startup_timeout_seconds=600
command_timeout_seconds=180
dir=$PWD/target/run
home=$PWD/target/registry
# A running demo holds a lock on this file. The PID in run.pid proves nothing, because a new container reuses PIDs.
lock=$PWD/target/run.lock
processes=({web,agent}{1,2,3} registry-haproxy)
declare -A pids=() ports=()
last_change=

say() { printf '%s\n' "$*"; }
log() { printf '%(%T)T  %s\n' -1 "$*"; }
die() {
    printf 'demo: %s\n' "$*" >&2
    exit 1
}

# --- Configuration

# Succeeds if a process listens on TCP or UDP port $1, on any address.
is_port_in_use() { grep -qsE "^ *[0-9]+: \w+:$(printf %04X "$1") \S+ (0A|07) " /proc/net/{tcp,udp}{,6}; }

# Sets ports[$1] to the first free port from $2 upward. All hosts use the same ports.
choose_port() {
    local port=$2
    while is_port_in_use "$port" || [[ " ${ports[*]} " == *" $port "* ]]; do
        port=$((port + 1))
    done
    ((port == $2)) || say "port $2 is in use: using port $port for $1"
    ports[$1]=$port
}

configure_host() {
    local host=$dir/host$1 address=127.0.0.$1
    mkdir -p "$host/consul.d" "$host/www"
    echo "Hello from web$1" >"$host/www/index.html"
    cat >"$host/consul.d/agent.json" <<END
{
  "node_name": "host$1",
  "server": true,
  "bootstrap_expect": 3,
  "bind_addr": "$address",
  "client_addr": "$address",
  "retry_join": ["127.0.0.1:${ports[gossip]}", "127.0.0.2:${ports[gossip]}", "127.0.0.3:${ports[gossip]}"],
  "ports": {"http": ${ports[http]}, "dns": ${ports[dns]}, "server": ${ports[rpc]}, "serf_lan": ${ports[gossip]}},
  "ui_config": {"enabled": true}
}
END
    cat >"$host/consul.d/web.json" <<END
{
  "service": {
    "name": "web",
    "id": "web$1",
    "port": ${ports[web]},
    "checks": [
      {"name": "http", "http": "http://$address:${ports[web]}/", "interval": "2s"},
      {"name": "script", "args": ["curl", "-fsS", "--noproxy", "*", "http://$address:${ports[web]}/"], "interval": "2s"}
    ]
  }
}
END
}

configure_haproxy() {
    ln -s "$dir" "$short_dir/run"
    cat >"$dir/haproxy.yaml" <<END
agents: ["http://127.0.0.1:${ports[http]}", "http://127.0.0.2:${ports[http]}", "http://127.0.0.3:${ports[http]}"]
data_dir: $short_dir/run/registry-haproxy
haproxy:
  config: haproxy.cfg
  socket: $short_dir/run/haproxy.sock
  master_socket: $short_dir/run/haproxy-master.sock
services:
  web:
    bind: 127.0.0.1:${ports[haproxy]}
    drain: 5s   # a browser's idle connection delays the end of the demo by this time
END
}

configure_watch() {
    cat >"$dir/watch-handler.sh" <<'END'
# Receives the passing instances as JSON, and prints their IDs.
ids=$(grep -o '"ID":"web[^"]*"' | cut -d '"' -f 4 | sort | paste -sd ' ')
echo "healthy instances: ${ids:-none}"
END
    # print_changes follows the watch's output through this file descriptor.
    exec 8<>"$dir/watch.log"
    # The watch must not inherit the settings for another cluster, such as CONSUL_HTTP_SSL.
    export -n CONSUL_HTTP_ADDR "${!CONSUL_@}"
}

# --- Cluster state

# Prints the body of http://$1. A slow request must not hold the lock (descriptor 9) after the demo was killed.
get() { curl -q -fs --noproxy '*' --max-time 10 "http://$1" 9>&-; }

is_running() { [[ -e $dir/$1.pid ]]; }
is_stopped() { ! is_running "$1"; }
running_hosts() { for n in 1 2 3; do is_running "agent$n" && echo "$n"; done; }
has_quorum() { (($(running_hosts | wc -l) >= 2)); }

# Succeeds if the catalog has a critical check on host $1 with the ID $2.
has_critical_check() {
    get "127.0.0.$(running_hosts | head -n 1):${ports[http]}/v1/health/state/critical" \
        | grep -q "\"Node\":\"host$1\",\"CheckID\":\"$2\""
}

# Succeeds if backend $1 is passing in the catalog, and responds to one of three requests to HAProxy.
is_serving() {
    [[ $(get "127.0.0.$1:${ports[http]}/v1/health/service/web?passing") == *\"web$1\"* ]] \
        && [[ $(get "127.0.0.1:${ports[haproxy]}/?[1-3]") == *web$1* ]]
}

# Waits for the command $2... to succeed. If $SECONDS reaches $deadline first, exits with an error that names $1.
await() {
    until "${@:2}"; do
        ((SECONDS < deadline)) || die "timed out waiting for $1. Check the logs: target/run/*.log"
        sleep 0.2
    done
}

# --- Processes

# Starts the command $2... in the background under the name $1, and appends its output to $1.log.
spawn() {
    # With its own process group, the process does not receive Ctrl-C, and can be killed together with its children.
    set -m
    "${@:2}" >>"$dir/$1.log" 2>&1 </dev/null 8<&- 9>&- &
    set +m
    pids[$1]=$!
    echo "$!" >"$dir/$1.pid"
    # Suppress the shell's message when the process exits.
    disown
}

start_process() {
    local n=${1: -1}
    case $1 in
        agent?) spawn "$1" "$home/bin/registry" agent -config-dir "$dir/host$n/consul.d" -data-dir "$dir/host$n/data" ;;
        web?) spawn "$1" "$java" -Xmx24m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData \
            -m jdk.httpserver -b "127.0.0.$n" -p "${ports[web]}" -d "$dir/host$n/www" -o none ;;
        registry-haproxy) spawn "$1" "$home/bin/registry-haproxy" run -exec -config "$dir/haproxy.yaml" ;;
        # With -stale, the watch keeps working without a leader.
        watch) spawn "$1" "$home/bin/registry" watch -http-addr="127.0.0.1:${ports[http]}" -stale \
            -type=service -service=web -passingonly=true -shell=false sh "$dir/watch-handler.sh" ;;
    esac
}

# Sends the signal $1 to the process $2, waits up to ten seconds for it to exit, and then kills its process group.
terminate() {
    kill "-$1" "$2"
    for _ in {1..200}; do
        kill -0 "$2" || break
        sleep 0.05
    done
    kill -KILL -- "-$2"
} 2>/dev/null

require_running() {
    local name
    for name; do
        is_stopped "$name" || continue
        tail -n 20 "$dir/$name.log" >&2
        die "$name exited unexpectedly. The end of its log is shown above"
    done
}

# Cleans up after a demo that was killed. The command lines of its processes contain the demo's directory.
stop_earlier_run() {
    local file pid
    for file in "$dir"/*.pid; do
        if [[ -r $file ]] && read -r pid <"$file" && grep -qsF "$dir/" "/proc/$pid/cmdline"; then
            say "stopping $(basename "$file" .pid) from an earlier run: pid $pid"
            terminate KILL "$pid"
        fi
    done
    for file in /tmp/registry-demo.*; do
        [[ ! $file/run -ef $dir ]] || rm -rf "$file"
    done
}

stop_demo() {
    local pid
    trap '' INT TERM HUP PIPE
    say "stopping"
    # registry-haproxy stops HAProxy. The other processes have nothing to save.
    [[ -z ${pids[registry-haproxy]-} ]] || terminate TERM "${pids[registry-haproxy]}"
    for pid in "${pids[@]}"; do
        terminate KILL "$pid"
    done
    rm -rf "$dir"/*.pid "$short_dir"
}

# --- The demo

print_instructions() {
    local registry=target/registry/bin/registry flags='' curl=curl
    [[ ! $java -ef target/jdk/lib/jvm/bin/java ]] || registry="JAVA_HOME=target/jdk/lib/jvm $registry"
    [[ ${ports[http]} == 8500 && -z ${CONSUL_HTTP_ADDR-} ]] || flags=" -http-addr=127.0.0.1:${ports[http]}"
    [[ -z ${http_proxy-}${all_proxy-}${ALL_PROXY-} ]] || curl="curl --noproxy '*'"
    cat <<END

  Web UI    http://127.0.0.1:${ports[http]}/ui/
  HAProxy   http://127.0.0.1:${ports[haproxy]}/
  Files     target/run/host*/consul.d, target/run/haproxy.cfg, target/run/*.log

Try these in another terminal, in the same directory:
  List the members     $registry members$flags
  Query the catalog    $curl '127.0.0.1:${ports[http]}/v1/catalog/service/web?pretty'
  Kill a backend       dev/run.sh kill web2
  Kill a whole host    dev/run.sh kill host3
  Send a request       $curl 127.0.0.1:${ports[haproxy]}
  Find the cause       $registry why$flags web
  Start them again     dev/run.sh start web2 && dev/run.sh start host3

Changes reported by "registry watch" follow. Press Ctrl-C to stop the demo.
END
}

# Removes the children and PID files of exited processes, and starts the processes that start_command has requested.
supervise_processes() {
    local name
    for name in "${processes[@]}" watch; do
        if [[ -n ${pids[$name]-} ]] && ! kill -0 "${pids[$name]}" 2>/dev/null; then
            kill -KILL -- "-${pids[$name]}" 2>/dev/null
            unset "pids[$name]"
            rm -f "$dir/$name.pid"
        fi
        if [[ -e $dir/$name.start ]]; then
            is_running "$name" || start_process "$name"
            rm "$dir/$name.start"
        fi
    done
}

# Runs the watch only while host1 can serve it, because a failing watch backs off for up to three minutes.
supervise_watch() {
    if is_running watch; then
        is_running agent1 && return
        terminate KILL "${pids[watch]}"
        log "the watch is unavailable until you run: dev/run.sh start host1"
        local n
        for n in 2 3; do
            is_running "agent$n" || continue
            log "host$n also serves the web UI: http://127.0.0.$n:${ports[http]}/ui/"
            break
        done
    elif is_running agent1 && get "127.0.0.1:${ports[http]}/v1/health/service/web?stale" >/dev/null; then
        start_process watch
    fi
}

# Prints the handler's new lines. Skips repeated ones, because the handler also runs when a check's output changes.
print_changes() {
    local line
    while read -r -u 8 line; do
        [[ $line == healthy* && $line != "$last_change" ]] || continue
        log "$line"
        last_change=$line
    done
}

# Succeeds if the watch and HAProxy have all three backends. Exits with an error if a process has failed to start.
poll_startup() {
    supervise_processes
    require_running "${processes[@]}"
    supervise_watch
    print_changes >/dev/null
    [[ $last_change == *"web1 web2 web3" ]] && is_serving 1 && is_serving 2 && is_serving 3
}

run_demo() {
    local n name
    [[ -x $home/bin/registry ]] || die "target/registry is not built: make build"
    hash haproxy curl 2>/dev/null || die "HAProxy or curl is not installed. To install both: make run"
    _registry_home=$home
    . "$home/lib/launcher.sh"
    find_java
    java=$_registry_java

    exec 9>"$lock"
    # The short-lived children of a demo that was just killed may still hold the lock.
    flock -w 1 9 || die "already running: pid $(cat "$dir/run.pid" 2>/dev/null)"
    stop_earlier_run
    rm -rf "$dir"
    # Other users must not be able to edit the script checks.
    umask go-w
    mkdir "$dir"
    echo $$ >"$dir/run.pid"
    # HAProxy needs short paths without spaces, which neither the checkout nor TMPDIR guarantees.
    short_dir=$(mktemp -d /tmp/registry-demo.XXXXXX) || exit
    trap stop_demo EXIT
    trap 'exit 0' INT TERM HUP PIPE

    choose_port http 8500
    choose_port dns 8600
    choose_port gossip 8301
    choose_port rpc 8300
    choose_port web 8080
    choose_port haproxy 9000
    for n in 1 2 3; do
        configure_host "$n"
    done
    configure_haproxy
    configure_watch

    say "starting HAProxy and three hosts, each with a registry server and a web backend"
    for name in "${processes[@]}"; do
        start_process "$name"
    done
    deadline=$((SECONDS + startup_timeout_seconds))
    await "three healthy backends" poll_startup
    declare -p ports >"$dir/ports"
    print_instructions
    log "$last_change"

    SECONDS=0
    while [[ -z ${RUN_SECONDS-} ]] || ((SECONDS < RUN_SECONDS)); do
        supervise_processes
        require_running registry-haproxy
        supervise_watch
        print_changes
        sleep 0.2
    done
}

# --- The kill and start commands. Their arguments are the target, such as host2, its number, and its processes.

exit_unless_quorum() {
    has_quorum && return
    say "the cluster has no quorum: the catalog cannot change until two hosts are running"
    exit 0
}

kill_command() {
    local target=$1 n=$2 name
    for name in "${@:3}"; do
        is_stopped "$name" || kill -KILL "$(<"$dir/$name.pid")"
    done
    for name in "${@:3}"; do
        await "$name to exit" is_stopped "$name"
    done
    say "killed $target"
    exit_unless_quorum
    if is_running "agent$n"; then
        await "the HTTP check to fail" has_critical_check "$n" "service:web$n:1"
        await "the script check to fail" has_critical_check "$n" "service:web$n:2"
        say "the checks of web$n are critical"
    else
        say "waiting for gossip to detect the failure (about 10 seconds)"
        await "host$n to be marked as failed" has_critical_check "$n" serfHealth
        say "host$n is marked as failed"
    fi
}

# Succeeds if backend $1 is serving. Exits with an error if the backend or its agent has exited.
poll_restart() {
    require_running "agent$1" "web$1"
    is_serving "$1"
}

start_command() {
    local target=$1 n=$2 name
    [[ $target == host? ]] || is_running "agent$n" || die "host$n is down. To start it: dev/run.sh start host$n"
    for name in "${@:3}"; do
        touch "$dir/$name.start"
        await "$name to start" test ! -e "$dir/$name.start"
    done
    say "started $target"
    exit_unless_quorum
    await "web$n to receive traffic" poll_restart "$n"
    say "web$n is healthy and receives traffic"
}

if (($# == 0)); then
    run_demo
    exit
fi
[[ $# == 2 && $* =~ ^(kill|start)\ (web|host)[123]$ ]] \
    || die "unknown command \"$*\": expected kill or start, followed by web1 to web3 or host1 to host3"
[[ -e $lock ]] && ! flock -n "$lock" true || die "not running. To start it: make run"
# shellcheck source=/dev/null
. "$dir/ports" 2>/dev/null || die "still starting. Try again when it has printed its addresses"
deadline=$command_timeout_seconds
n=${2: -1}
case $2 in
    web?) "$1_command" "$2" "$n" "web$n" ;;
    host?) "$1_command" "$2" "$n" "web$n" "agent$n" ;;
esac
