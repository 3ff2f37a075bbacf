# shellcheck shell=bash
# Runs go-api.go against three servers and a client agent whose optional ports are disabled.
#   go-api.sh GO REGISTRY SCRATCH
. "$(dirname "$0")/common.sh"
DIR=$3/go-api
mkdir "$DIR" && "$1" build -o "$DIR/read" "$(dirname "$0")/go-api.go" || exit 1
read -r HTTP SERVER LAN <<<"$(free_ports 3)"
AGENT=http://127.0.0.1:$HTTP
export OPERATOR_TOKEN=root CONSUL_HTTP_TOKEN=root
cat >"$DIR/agent.hcl" <<C
encrypt = "$(head -c 32 /dev/urandom | base64)" retry_join = ["127.0.0.1"] retry_interval = "1s"
ports { http = $HTTP server = $SERVER serf_lan = $LAN serf_wan = -1 dns = -1 }
acl { enabled = true default_policy = "allow" tokens { initial_management = "root" } }
service { name = "web" check { ttl = "1h" } }
C
for n in 1 2 3 4; do
    role=()
    [ "$n" = 4 ] || role=(-server -bootstrap-expect=3)
    start "$DIR/n$n.log" "$2" agent "${role[@]}" -config-file="$DIR/agent.hcl" -node="n$n" -data-dir="$DIR/n$n" \
        -bind="127.0.0.$n" -client="127.0.0.$n"
done
for n in 1 2 3 4; do
    wait_for_output "\"n$n\"" get catalog/service/web
done
"$DIR/read" 127.0.0.{1,4}:"$HTTP" || exit 1

# Autopilot reports placeholders for a failed server.
kill -KILL "${STARTED[2]}"
wait_for_output serfHealth get health/state/critical
wait_for_output '"Healthy":false' get operator/autopilot/health
"$DIR/read" 127.0.0.{1,4}:"$HTTP" || exit 1
echo "all responses decode, also after a server has failed"
