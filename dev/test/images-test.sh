#!/usr/bin/env bash
# Tests the local images registry-agent and registry-haproxy (`make images`) with a container engine.
#
#   dev/test/images-test.sh            runs all tests
#   dev/test/images-test.sh compose    runs only the named tests
#
# DOCKER selects the engine (default: docker) and COMPOSE the Compose client (default: "$DOCKER compose").
# The Compose example needs the ports 8080, 8500 and 8600 on localhost.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

read -ra docker <<<"${DOCKER:-docker}"
read -ra compose <<<"${COMPOSE:-${docker[*]} compose}"
name=registry-images-test
export AGENT_IMAGE=registry-agent HAPROXY_IMAGE=registry-haproxy
work=$(mktemp -d)
# The test edits the example, so it runs a copy.
mkdir "$work/deploy"
cp -R deploy/compose "$work/deploy"
echo "GOSSIP_KEY=$(head -c 32 /dev/urandom | base64)" >"$work/deploy/compose/.env"
compose+=(--project-name "$name" --file "$work/deploy/compose/compose.yaml")
server=(agent -server -bootstrap-expect=1 -bind=127.0.0.1)

fail() {
    printf 'images-test: %s\n' "$*" >&2
    exit 1
}

remove_agent() {
    "${docker[@]}" rm --force --volumes "$name" >/dev/null 2>&1 || true
}

clean_up() {
    if (($?)); then
        "${docker[@]}" logs --tail 30 "$name" >&2 || "${compose[@]}" logs --tail 30 >&2 || true
    fi
    remove_agent
    "${compose[@]}" down --volumes >/dev/null 2>&1 || true
    # The containers leave files that belong to other users.
    "${docker[@]}" run --rm --network none --volume "$work:/work:z" registry-agent find /work -mindepth 1 -delete
    rmdir "$work"
}
trap clean_up EXIT

# Waits at most three minutes until the command $2... succeeds and prints exactly $1.
await() {
    local expected=$1 deadline=$((SECONDS + 180)) actual
    shift
    until actual=$("$@" 2>&1) && [[ $actual == "$expected" ]]; do
        ((SECONDS < deadline)) || fail "timed out: expected \"$expected\" from \"$*\", found \"$actual\""
        sleep 1
    done
}

in_agent() {
    "${docker[@]}" exec "$name" "$@"
}

# Starts a container with the given arguments of `docker run` and waits until the agent is ready.
start_agent() {
    "${docker[@]}" run --detach --name "$name" --network none "$@" >/dev/null
    await 200 in_agent curl -s -o /dev/null -w '%{http_code}' http://127.0.0.1:8500/v1/agent/ready
}

await_line() {
    local deadline=$((SECONDS + 180))
    until [[ $("${docker[@]}" logs "$name" 2>/dev/null) == *"$1"* ]]; do
        ((SECONDS < deadline)) || fail "timed out: expected \"$1\" on standard output"
        sleep 0.1
    done
}

agent_uid() {
    in_agent sh -c 'grep -lx registry /proc/[0-9]*/comm | sed s/comm/status/ | xargs grep ^Uid: | cut -f2'
}

test_default_command() {
    start_agent registry-agent
    await 100 agent_uid
    in_agent consul kv put color blue >/dev/null
    await blue "${docker[@]}" run --rm --network "container:$name" registry-agent kv get color
    "${docker[@]}" stop "$name" >/dev/null
    await 0 "${docker[@]}" inspect --format '{{.State.ExitCode}}' "$name"
}

# Like a Testcontainers fixture, sends one request as soon as its line appears on standard output.
test_readiness_lines() {
    local line
    "${docker[@]}" run --detach --name "$name" --network none registry-agent >/dev/null
    await_line 'agent: Consul agent running!'
    in_agent curl -fsS -o /dev/null http://127.0.0.1:8500/v1/agent/self
    await_line 'agent.server: New leader elected'
    in_agent curl -fsS -o /dev/null -X PUT http://127.0.0.1:8500/v1/session/create
    for line in '==> Consul agent running!' 'consul: New leader elected' 'agent.server: cluster leadership acquired' \
        'agent: Synced node info' "agent: Synced service 'consul'" 'agent: Node info in sync'; do
        await_line "$line"
    done
    in_agent curl -fsS -X PUT -d '{"Name": "web"}' http://127.0.0.1:8500/v1/agent/service/register
    await_line 'agent: Synced service: service=web'
}

test_tools_of_consuls_image() {
    local url=http://localhost:8500/v1/status/leader check
    start_agent registry-agent
    for check in "wget -q -O - $url" "wget -q --tries=1 --spider $url" 'nc -z 127.0.0.1 8500' "curl -s $url | jq -e ."; do
        in_agent sh -c "$check" >/dev/null || fail "failed to run \"$check\""
    done
}

# A derived image's CMD in shell form runs in the same way. The agent's exit code shows that it received the signal.
test_shell_command() {
    start_agent registry-agent sh -c 'cd /consul && consul agent -dev'
    "${docker[@]}" stop "$name" >/dev/null
    await 0 "${docker[@]}" inspect --format '{{.State.ExitCode}}' "$name"
    await 1 "${docker[@]}" run --rm --network none --entrypoint sh registry-haproxy -c 'readlink /proc/self'
}

check_output() {
    in_agent sh -c 'curl -s http://127.0.0.1:8500/v1/agent/checks | jq -r .home.Output'
}

test_home_of_scripts() {
    local check='check { name = "home" args = ["sh", "-c", "cd && test -w . && pwd"] interval = "1s" }'
    start_agent registry-agent agent -dev -enable-local-script-checks -hcl "$check"
    await /consul check_output
    remove_agent
    start_agent --env HOME=/tmp registry-agent agent -dev -enable-local-script-checks -hcl "$check"
    await /tmp check_output
}

test_docker_check() {
    local socket=/var/run/docker.sock
    local check="check { name = \"exec\" docker_container_id = \"$name\" args = [\"true\"] interval = \"1s\" }"
    start_agent --volume "$socket:$socket" --env "CONSUL_GID=$(stat -c %g "$socket")" registry-agent "${server[@]}" -hcl "$check"
    await passing in_agent sh -c 'curl -s http://127.0.0.1:8500/v1/agent/checks | jq -r .exec.Status'
}

test_data_dir_owned_by_root() {
    "${docker[@]}" run --rm --network none --volume "$work:/work:z" registry-agent mkdir -m 755 /work/data
    start_agent --volume "$work/data:/consul/data:z" registry-agent "${server[@]}"
    await 100 agent_uid
}

test_privileged_port() {
    start_agent --sysctl net.ipv4.ip_unprivileged_port_start=1024 --env CONSUL_ALLOW_PRIVILEGED_PORTS= \
        registry-agent "${server[@]}" -dns-port=53
    await 100 agent_uid
}

test_read_only_with_any_user() {
    local flags=(--read-only)
    # Unlike Docker, Podman mounts a writable /tmp in a read-only container by default.
    [[ ${docker[0]} != *podman ]] || flags+=(--read-only-tmpfs=false)
    start_agent "${flags[@]}" --user 4711:4711 --cap-drop ALL --security-opt no-new-privileges \
        --env 'CONSUL_LOCAL_CONFIG={"datacenter": "east"}' registry-agent "${server[@]}"
    await 4711 agent_uid
    await '["east"]' in_agent curl -s http://127.0.0.1:8500/v1/catalog/datacenters
    remove_agent
    start_agent "${flags[@]}" registry-agent
}

test_root_without_capabilities() {
    local output
    ! output=$("${docker[@]}" run --rm --network none --cap-drop ALL registry-agent 2>&1) || fail "the agent started as root"
    [[ $output == *"start the container with --user 100:1000"* ]] || fail "unexpected error: $output"
}

test_test_cluster() {
    local cluster
    coproc CLUSTER {
        "${docker[@]}" run --interactive --rm --name "$name" --publish 127.0.0.1:18500-18508:18500-18508 \
            registry-agent test-cluster -servers=1 -listen=0.0.0.0 -port=18500
    }
    read -r cluster <&"${CLUSTER[0]}"
    curl -fsS -o /dev/null -H "Authorization: Bearer $(jq -r .secret <<<"$cluster")" -d '{"agents": ["c1"]}' \
        "$(jq -r .control <<<"$cluster")/v1/wipe"
    await true curl -s -X PUT "$(jq -r .agents.c1.http <<<"$cluster")/v1/kv/color"
}

# Prints the backends that respond to ten requests through HAProxy, and the errors of failed requests.
responding_backends() {
    for _ in {1..10}; do
        curl -fsS -m 10 http://127.0.0.1:8080/ 2>&1 || true
    done | sed 's/^Hello from //' | sort -u | paste -sd ' '
}

passing_instances() {
    curl -fsS 'http://127.0.0.1:8500/v1/health/service/web?passing' | jq length
}

problems() {
    curl -fsS http://127.0.0.1:8500/v1/health/summary | jq -c .Problems
}

haproxy_health() {
    "${docker[@]}" inspect --format '{{.State.Health.Status}}' "$("${compose[@]}" ps --quiet haproxy)"
}

failed_percent() {
    "${compose[@]}" exec -T haproxy cat /var/lib/registry-haproxy/status.json | jq '.services[0].failedPercent'
}

# Runs a Compose command, and prints its output only if it fails.
quiet_compose() {
    "${compose[@]}" "$@" >"$work/compose.log" 2>&1 || fail "$(<"$work/compose.log")"
}

test_compose() {
    local service
    quiet_compose up --wait --no-build
    curl -fsS -o /dev/null http://127.0.0.1:8080/
    await 'web1 web2' responding_backends
    await 200 curl -s -o /dev/null -w '%{http_code}' http://localhost:8500/ui/
    [[ $(problems) == '[]' ]] || fail "the new cluster reports problems: $(problems)"

    # On a slow host, HAProxy starts long before the backends. Its health check must not count as failing traffic then.
    quiet_compose stop web1 web2
    await unhealthy haproxy_health
    [[ $(failed_percent) == 0 ]] || fail "the health check of the haproxy container counts as failed requests"
    quiet_compose start web1 web2
    await healthy haproxy_health

    # Like many editors, sed replaces the file.
    sed -i '$a\      - http-response set-header X-Edited yes' "$work/deploy/compose/haproxy/registry-haproxy.yaml"
    quiet_compose exec -T haproxy sh -c 'kill -HUP 1'
    await 1 sh -c 'curl -sI http://127.0.0.1:8080/ | grep -ci ^x-edited'
    sed -i s/X-Edited/X-Reloaded/ "$work/deploy/compose/haproxy/registry-haproxy.yaml"
    quiet_compose exec -T haproxy registry-haproxy reload -config /config/registry-haproxy.yaml
    [[ $(curl -sI http://127.0.0.1:8080/) == *x-reloaded* ]] || fail "the reload returned before HAProxy served the edit"
    quiet_compose exec -T haproxy registry-haproxy status -config /config/registry-haproxy.yaml

    for service in $("${compose[@]}" config --services); do
        quiet_compose stop "$service"
        quiet_compose start "$service"
        quiet_compose up --wait --no-build
        await 2 passing_instances
        await 'web1 web2' responding_backends
    done
    await '[]' problems

    quiet_compose stop web1
    [[ $(responding_backends) == web2 ]] || fail "requests failed after web1 was stopped"
    await 1 passing_instances
    quiet_compose start web1
    await 'web1 web2' responding_backends

    # New containers get new addresses. The servers keep their data.
    await true curl -s -X PUT -d blue http://127.0.0.1:8500/v1/kv/color
    quiet_compose down
    quiet_compose up --wait --no-build
    await blue curl -s 'http://127.0.0.1:8500/v1/kv/color?raw'
    await 'web1 web2' responding_backends
    await 2 passing_instances
}

if ((!$#)); then
    set -- default_command tools_of_consuls_image data_dir_owned_by_root privileged_port read_only_with_any_user \
        root_without_capabilities shell_command home_of_scripts readiness_lines test_cluster compose
    # Podman has no socket by default.
    [[ ${docker[0]} == *podman ]] || set -- docker_check "$@"
fi
for test; do
    "test_$test"
    remove_agent
    echo "$test: passed"
done
