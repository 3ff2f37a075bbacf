# shellcheck shell=bash
# Tests Consul's CLI against the agent.
#   consul.sh CONSUL SCRATCH
set -u
. "$(dirname "$0")/common.sh"
DIR=$2/consul
mkdir -p "$DIR"
export CONSUL_HTTP_TOKEN=$CLIENT_TOKEN
# Runs a consul command and checks that its output contains TEXT: expect_output TEXT ARGUMENT...
expect_output() {
    local text=$1 output
    shift
    output=$("$CONSUL" "$@" 2>&1) && [[ $output == *"$text"* ]] && return
    echo "consul $*: expected \"$text\", got: ${output:0:600}"
    exit 1
}
CONSUL=$1
expect_output alive members
expect_output serfHealth watch -type checks -state passing
echo '{"service": {"name": "cli-web", "port": 80, "tags": ["blue"], "check": {"ttl": "10m", "status": "passing"}}}' >"$DIR/web.json"
expect_output "Registered service: cli-web" services register "$DIR/web.json"
wait_for_output blue "$CONSUL" catalog services -tags
expect_output interop catalog nodes -service cli-web
start "$DIR/watch" "$CONSUL" watch -type service -service cli-web -passingonly=true cat
wait_for_output '"Port":80' cat "$DIR/watch"
"$QUIET_PERIOD" 5 "handler runs" 0 "grep -c cli-web '$DIR/watch'" || exit 1
expect_output "Deregistered service" services deregister "$DIR/web.json"
wait_for_output '[]' cat "$DIR/watch"

expect_output Success kv put cli/a 1
expect_output '"cli/a"' kv export cli
expect_output cli/a:1 kv get -recurse cli/
expect_output held lock cli/lock "echo held"
expect_output Success kv delete -recurse cli/
expect_output "Event ID" event -name cli-deploy payload
expect_output '"cli-deploy"' watch -type event -name cli-deploy
expect_output leader operator raft list-peers
echo "services, watches, keys, locks, events, operator commands"
