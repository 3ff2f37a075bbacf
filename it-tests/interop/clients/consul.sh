# Consul's own command line.
#   consul.sh CONSUL SCRATCH
set -u
. "$(dirname "$0")/common.sh"
DIR=$2/consul
mkdir -p "$DIR"
export CONSUL_HTTP_TOKEN=$CLIENT_TOKEN
# Runs a command, whose output has to contain a text: says TEXT ARGUMENT...
says() {
    local text=$1 said
    shift
    said=$("$CONSUL" "$@" 2>&1) && [[ $said == *"$text"* ]] && return
    echo "consul $*: expected \"$text\", got: ${said:0:600}"
    exit 1
}
CONSUL=$1
says alive members
says serfHealth watch -type checks -state passing
echo '{"service": {"name": "cli-web", "port": 80, "tags": ["blue"], "check": {"ttl": "1m", "status": "passing"}}}' >"$DIR/web.json"
says "Registered service: cli-web" services register "$DIR/web.json"
until_says blue "$CONSUL" catalog services -tags
says interop catalog nodes -service cli-web
start "$DIR/watch" "$CONSUL" watch -type service -service cli-web -passingonly=true cat
until_says '"Port":80' cat "$DIR/watch"
says "Deregistered service" services deregister "$DIR/web.json"
until_says '[]' cat "$DIR/watch"

says Success kv put cli/a 1
says '"cli/a"' kv export cli
says cli/a:1 kv get -recurse cli/
says held lock cli/lock "echo held"
says Success kv delete -recurse cli/
says "Event ID" event -name cli-deploy payload
says '"cli-deploy"' watch -type event -name cli-deploy
says leader operator raft list-peers
echo "services, its watches, keys, a lock, events, operator"
