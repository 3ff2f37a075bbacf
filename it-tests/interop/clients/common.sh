# shellcheck shell=bash
# Helper functions for dev/test/interop.sh and the scripts in this directory.
AGENT=http://${CONSUL_HTTP_ADDR-}
STARTED=()
GUIDES=$(realpath -m "${BASH_SOURCE[0]}/../../../../docs/guides")
REGISTRY_BIN=$(realpath -m "$GUIDES/../../target/registry/bin")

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

# Prints the first code block of a guide that contains TEXT. The agent's address is replaced with the one under test,
# and each FROM with its TO:
#   documented GUIDE TEXT [FROM=TO...]
documented() {
    /usr/bin/python3 - "$GUIDES/$1.md" "${@:2}" "127.0.0.1:8500=${CONSUL_HTTP_ADDR-}" <<'P'
import re, sys

page, text, *pairs = sys.argv[1:]
blocks = [block for block in re.findall(r"(?ms)^```.*?\n(.*?)^```$", open(page).read()) if text in block]
if not blocks:
    sys.exit(f"{page} has no code block that contains {text}")
replacements = dict(pair.split("=", 1) for pair in pairs)
print(re.sub("|".join(map(re.escape, replacements)), lambda match: replacements[match[0]], blocks[0]), end="")
P
}

# Runs a shell block of a guide with the operator token. It takes the arguments of `documented`.
run_documented() {
    local block
    block=$(documented "$@") || return
    CONSUL_HTTP_TOKEN=$OPERATOR_TOKEN PATH=$REGISTRY_BIN:$PATH bash -e -c "$block"
}

# Registers a service definition of a guide. It takes the arguments of `documented`.
register_documented() {
    documented "$@" "SECRET_ID=$OPERATOR_TOKEN" >"$DIR/service.hcl" &&
        CONSUL_HTTP_TOKEN=$OPERATOR_TOKEN "$REGISTRY_BIN/registry" services register "$DIR/service.hcl" || exit 1
}

# Serves the files in $DIR/www on the port $1.
serve_files() {
    start "$DIR/www-$1.log" /usr/bin/python3 -m http.server --bind 127.0.0.1 --directory "$DIR/www" "$1"
}
