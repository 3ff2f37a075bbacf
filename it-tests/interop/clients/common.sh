# Helper functions for dev/interop.sh and the scripts in this directory.
AGENT=http://${CONSUL_HTTP_ADDR-}
STARTED=()

# Prints $1 ports that are free for both TCP and UDP. The ports are below the ephemeral range, so that an outgoing
# connection cannot take one before its listener starts.
free_ports() {
    /usr/bin/python3 - "$1" <<'P'
import itertools, random, socket, sys

def is_free(port):
    with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
        try:
            tcp.bind(("127.0.0.1", port))
            udp.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True

candidates = random.sample(range(10000, 20000), 10000)
print(*itertools.islice(filter(is_free, candidates), int(sys.argv[1])))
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
