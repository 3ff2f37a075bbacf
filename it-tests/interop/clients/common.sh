# Helper functions for dev/interop.sh and the scripts in this directory.
AGENT=http://${CONSUL_HTTP_ADDR-}
STARTED=()

free_ports() {
    /usr/bin/python3 - "$1" <<'P'
import socket, sys
sockets = [socket.socket() for _ in range(int(sys.argv[1]))]
for s in sockets:
    s.bind(("127.0.0.1", 0))
print(*[s.getsockname()[1] for s in sockets])
P
}

# Starts a background process that is stopped when the script exits: start LOG COMMAND...
start() {
    local log=$1
    shift
    "$@" >"$log" 2>&1 &
    STARTED+=($!)
    trap 'kill "${STARTED[@]}" 2>/dev/null; wait 2>/dev/null' EXIT
}

# Reruns a command until its output contains TEXT, and exits with an error after about a minute:
#   wait_for_output TEXT COMMAND...
wait_for_output() {
    local text=$1 output
    shift
    for _ in $(seq 200); do
        output=$("$@" 2>&1)
        [[ $output == *"$text"* ]] && return
        sleep 0.3
    done
    echo "timed out waiting for \"$text\" in the output of $*; last output: ${output:0:600}"
    exit 1
}

# get and put send requests to the agent with the operator token.
get() { curl -s -H "X-Consul-Token: $OPERATOR_TOKEN" "$AGENT/v1/$1"; }
put() {
    curl -sf -o /dev/null -H "X-Consul-Token: $OPERATOR_TOKEN" -X PUT -d "${2-}" "$AGENT/v1/$1" && return
    echo "PUT /v1/$1 failed"
    exit 1
}
