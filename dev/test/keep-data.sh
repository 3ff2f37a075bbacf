#!/bin/sh
# Saves data directories of this version, so that later versions can be tested against them. Starts a server and a
# client agent from target/registry, writes sample data, restarts the server, and kills both. Their data directories and
# API responses go to it-tests/src/test/resources/data/VERSION. Requires curl and user namespaces.
set -eu

to=$PWD/it-tests/src/test/resources/data/${1:?usage: dev/test/keep-data.sh VERSION}
work=$(mktemp -d)
trap 'kill -9 $pids 2>/dev/null || :; rm -rf "$work"' EXIT
pids=
token=33333333-3333-3333-3333-333333333333
mkdir -p "$to/answers"

agent() { # NAME NODE-ID FIRST-PORT ARGUMENTS...
    name=$1 id=$2 port=$3
    shift 3
    # Hide the boot ID. An agent that finds the ID of another boot discards its check results.
    unshare --map-root-user --mount sh -c 'mount --bind /dev/null /proc/sys/kernel/random/boot_id && exec "$@"' sh \
        target/registry/bin/registry agent -node="old-$name" -node-id="$id" -bind=127.0.0.1 -data-dir="$work/$name" \
        -http-port="$port" -dns-port=$((port + 1)) -serf-lan-port=$((port + 2)) -server-port=$((port + 3)) "$@" >"$work/$name.log" 2>&1 &
    pids="$pids $!"
}
send() { # METHOD PORT PATH BODY
    curl -sS --fail-with-body -H "X-Consul-Token: $token" -X "$1" --data-binary "$4" "http://127.0.0.1:$2/v1/$3" || { echo " $3" >&2; exit 1; }
}
get() { # PORT PATH FILE
    curl -sS -g --fail-with-body -H "X-Consul-Token: $token" "http://127.0.0.1:$1/v1/$2" >"$to/answers/$3.json"
}
id() { sed 's/.*"ID":"\([^"]*\)".*/\1/'; }
server() { # ARGUMENTS...
    agent server 11111111-1111-1111-1111-111111111111 8600 -server -bootstrap-expect=1 \
        -hcl='encrypt_verify_incoming = false' \
        -hcl='acl { enabled = true default_policy = "allow" tokens { initial_management = "'$token'" } }' "$@"
}

server -hcl='raft_snapshot_bytes = 2000'
first_server=$!
agent client 22222222-2222-2222-2222-222222222222 8610 -retry-join=127.0.0.1:8602 \
    -hcl='acl { enabled = true tokens { agent = "'$token'" config_file_service_registration = "'$token'" } }' \
    -hcl='service { name = "cache" check { id = "cachettl" ttl = "876000h" } }'
until curl -s "http://127.0.0.1:8600/v1/health/node/old-client" | grep -q serfHealth; do sleep 0.2; done

{
    send PUT 8600 agent/service/register '{"ID":"web1","Name":"web","Tags":["a","b"],"Port":80,"Meta":{"k":"v"},"EnableTagOverride":true,
        "TaggedAddresses":{"lan":{"Address":"10.0.0.1","Port":81}},"Weights":{"Passing":3,"Warning":1}}'
    send PUT 8610 agent/service/register '{"Name":"db","Port":5432,"Check":{"CheckID":"dbttl","TTL":"876000h"}}'
    send PUT 8610 agent/check/pass/dbttl ''
    send PUT 8610 agent/check/pass/cachettl ''
    send PUT 8610 'agent/service/maintenance/db?enable=true&reason=moving' ''
    send PUT 8600 catalog/register '{"Node":"external","Address":"10.9.9.9","NodeMeta":{"external-node":"true"},
        "Service":{"Service":"printer","Port":9100},"Check":{"CheckID":"ping","Name":"ping","Status":"warning","Output":"slow",
        "Type":"http","Definition":{"HTTP":"http://10.9.9.9/","Interval":"30s"}}}'
    send PUT 8600 'kv/a/b?flags=42' 'value of a/b'
    send PUT 8600 kv/odd%20key/%C3%A4 'value'
    send PUT 8600 kv/empty ''
    printf '\000\001\377' | curl -sS -X PUT --data-binary @- http://127.0.0.1:8600/v1/kv/binary
    seq 2000 >"$work/big"
    send PUT 8600 kv/big "@$work/big"
    held=$(send PUT 8600 session/create '{"Name":"s1","Behavior":"delete","TTL":"24h"}' | id)
    send PUT 8600 "kv/lock/held?acquire=$held" 'me'
    send POST 8600 query '{"Name":"q1","Service":{"Service":"web","OnlyPassing":true,"Tags":["a"]},"DNS":{"TTL":"10s"}}'
    send PUT 8600 txn '[{"KV":{"Verb":"set","Key":"txn/1","Value":"eA=="}},{"KV":{"Verb":"set","Key":"txn/2","Value":"eQ=="}}]'
    send PUT 8600 operator/autopilot/configuration '{"CleanupDeadServers":false,"LastContactThreshold":"300ms","MaxTrailingLogs":250,
        "ServerStabilizationTime":"10s"}'
    send PUT 8600 acl/policy '{"Name":"readers","Rules":"key_prefix \"\" { policy = \"read\" }"}'
    send PUT 8600 acl/role '{"Name":"reader","Policies":[{"Name":"readers"}]}'
    send PUT 8600 acl/token '{"AccessorID":"44444444-4444-4444-4444-444444444444","Description":"read","Roles":[{"Name":"reader"}]}'
} >/dev/null

until curl -s http://127.0.0.1:8600/v1/health/service/db | grep -q moving; do sleep 0.2; done

# End the log with what a new term and a session renewal write. No snapshot may cover these entries.
kill -9 "$first_server"
wait "$first_server" 2>/dev/null || :
pids=${pids#" $first_server"}
server
until curl -s http://127.0.0.1:8600/v1/health/service/db | grep -q moving; do sleep 0.2; done
send PUT 8600 "session/renew/$held" '' >/dev/null

for path in catalog/nodes catalog/services catalog/service/web catalog/service/printer health/node/external 'kv/?recurse' session/list query \
    operator/autopilot/configuration acl/policies acl/roles acl/tokens; do
    get 8600 "$path" "$(printf '%s' "$path" | tr '/?' '__')"
done
get 8610 agent/services client_services
get 8610 agent/checks client_checks
# shellcheck disable=SC2086 # $pids is a list.
kill -9 $pids
wait 2>/dev/null || :
pids=
for name in server client; do
    tar -C "$work" --owner=0 --group=0 -czf "$to/$name.tar.gz" "$name"
done
ls -l "$to"
