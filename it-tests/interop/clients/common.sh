# What dev/interop.sh and the scripts here share.
AGENT=http://${CONSUL_HTTP_ADDR-}
STARTED=()

free_ports() {
    /usr/bin/python3 - "$1" <<'P'
import socket, sys
held = [socket.socket() for _ in range(int(sys.argv[1]))]
for s in held:
    s.bind(("127.0.0.1", 0))
print(*[s.getsockname()[1] for s in held])
P
}

# Runs a program that ends with the script: start LOG COMMAND...
start() {
    local log=$1
    shift
    "$@" >"$log" 2>&1 &
    STARTED+=($!)
    trap 'kill "${STARTED[@]}" 2>/dev/null; wait 2>/dev/null' EXIT
}

# Waits until what a command prints has a text in it: until_says TEXT COMMAND...
until_says() {
    local text=$1 said
    shift
    for _ in $(seq 200); do
        said=$("$@" 2>&1)
        [[ $said == *"$text"* ]] && return
        sleep 0.3
    done
    echo "never \"$text\"; $* says: ${said:0:600}"
    exit 1
}

# Requests to the agent, with the tests' own token.
get() { curl -s -H "X-Consul-Token: $OPERATOR_TOKEN" "$AGENT/v1/$1"; }
put() {
    curl -sf -o /dev/null -H "X-Consul-Token: $OPERATOR_TOKEN" -X PUT -d "${2-}" "$AGENT/v1/$1" && return
    echo "PUT /v1/$1 fails"
    exit 1
}
