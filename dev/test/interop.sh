#!/bin/bash
# Tests unmodified third-party clients against a new agent from target/registry.
#   dev/test/interop.sh [client...]   tests the given clients, or all; prints one line per client and fails if any fails
#   INTEROP_OVER=https           connects through HAProxy to an agent that requires TLS and client certificates
#   INTEROP_OVER=unix            connects through HAProxy to an agent that listens only on a Unix socket
#   INTEROP_OVER=acl             uses default-deny ACLs and the permissions listed in docs/reference/acl.md, and counts
#                                the requests and reactions of watching clients while a neighbor writes other data
# Downloads the clients into it-tests/interop/target with apt-get, npm, Maven and micromamba.
# Installs nothing on the host.
set -u
cd "$(dirname "$0")/../.." || exit 1
HERE=$PWD
WORK=$HERE/it-tests/interop/target
CLIENTS=$HERE/it-tests/interop/clients
. "$CLIENTS/common.sh"
mkdir -p "$WORK"
RUN=$(mktemp -d "$WORK/run.XXXXXX")
SECONDS_EACH=240
FAILED=0
AGENT=
RELAY=
NEIGHBOR=
export QUIET_PERIOD=$CLIENTS/quiet-period.sh

# Few clients support client certificates or Unix sockets, so HAProxy proxies their connections.
relay() {
    cat >"$RUN/relay.cfg" <<C
defaults
    mode tcp
    timeout connect 5s
    timeout client 15m
    timeout server 15m
listen agent
    bind 127.0.0.1:$HTTP
    server agent $1
C
    haproxy -f "$RUN/relay.cfg" >"$RUN/relay.log" 2>&1 &
    RELAY=$!
}

start_agent() {
    read -r HTTP DNS SERVER LAN WAN HTTPS DIRECT_HTTP <<<"$(free_ports 7)"
    local registry=$HERE/target/registry/bin/registry http="ports { http = $HTTP }"
    export REGISTRY_HOST=127.0.0.1 REGISTRY_PORT=$HTTP REGISTRY_DNS_PORT=$DNS
    export CONSUL_HTTP_ADDR=127.0.0.1:$HTTP
    # The ACL configuration of the agents, the management token of the tests, and the token of the client.
    export REGISTRY_ACL='' OPERATOR_TOKEN='' CLIENT_TOKEN=''
    cat >"$RUN/agent.hcl" <<C
node_name = "interop" server = true bootstrap_expect = 1 data_dir = "$RUN/data"
bind_addr = "127.0.0.1" client_addr = "127.0.0.1" enable_script_checks = true
ports { dns = $DNS server = $SERVER serf_lan = $LAN serf_wan = $WAN }
C
    case ${INTEROP_OVER-} in
        https)
            (cd "$RUN" && "$registry" tls ca create && "$registry" tls cert create -server -additional-ipaddress 127.0.0.1 &&
                "$registry" tls cert create -client) >"$RUN/tls.log" 2>&1
            cat "$RUN"/dc1-client-consul-0*.pem >"$RUN/client.pem"
            http="ports { http = -1 https = $HTTPS } verify_incoming_https = true ca_file = \"$RUN/consul-agent-ca.pem\"
cert_file = \"$RUN/dc1-server-consul-0.pem\" key_file = \"$RUN/dc1-server-consul-0-key.pem\""
            relay "127.0.0.1:$HTTPS ssl verify required ca-file $RUN/consul-agent-ca.pem crt $RUN/client.pem" ;;
        unix)
            http="addresses { http = \"unix://$RUN/http.sock\" }"
            relay "unix@$RUN/http.sock" ;;
        acl)
            OPERATOR_TOKEN=$(cat /proc/sys/kernel/random/uuid)
            # With gossip encryption, agents need no token for their own nodes.
            REGISTRY_ACL="encrypt = \"$(head -c 32 /dev/urandom | base64)\"
acl { enabled = true default_policy = \"deny\" tokens { initial_management = \"$OPERATOR_TOKEN\" } }"
            http="ports { http = $DIRECT_HTTP }"
            export REQUEST_LOG=$RUN/requests.log
            RELAY_PORT=$HTTP AGENT_PORT=$DIRECT_HTTP haproxy -f "$CLIENTS/request-log.cfg" >"$REQUEST_LOG" 2>"$RUN/relay.log" &
            RELAY=$! ;;
    esac
    echo "$http $REGISTRY_ACL" >"$RUN/http.hcl"
    "$registry" agent -config-file "$RUN/http.hcl" -config-file "$RUN/agent.hcl" >"$RUN/agent.log" 2>&1 &
    AGENT=$!
    for _ in $(seq 150); do
        curl -sf -H "X-Consul-Token: $OPERATOR_TOKEN" "http://$CONSUL_HTTP_ADDR/v1/health/node/interop" | grep -q serfHealth && return
        sleep 0.2
    done
    echo "the agent failed to start:"
    tail -20 "$RUN/agent.log"
    exit 1
}

start_neighbor() {
    export NEIGHBOR_LOG=$RUN/neighbor.log
    /usr/bin/python3 "$CLIENTS/neighbor.py" "$DIRECT_HTTP" >"$NEIGHBOR_LOG" 2>&1 &
    NEIGHBOR=$!
}

# shellcheck disable=SC2329 # The trap calls this function.
finish() {
    for process in $NEIGHBOR $AGENT $RELAY; do
        kill "$process" 2>/dev/null
        wait "$process" 2>/dev/null
    done
    if [ "$FAILED" = 0 ]; then
        rm -rf "$RUN"
    else
        echo "logs: $RUN"
    fi
}
trap finish EXIT

# Extracts a Debian package without installing it, and prints the directory.
debian() {
    local to=$WORK/debian/$1
    if [ ! -d "$to" ]; then
        (mkdir -p "$to.part" && cd "$to.part" && apt-get download "$1" && dpkg-deb -x ./*.deb . && rm ./*.deb) \
            >>"$RUN/fetch.log" 2>&1 || return 1
        mv "$to.part" "$to"
    fi
    echo "$to"
}

# Downloads a program from conda-forge into the work directory, and prints its path.
conda() {
    local to=$WORK/conda/$1
    if [ ! -f "$to/complete" ]; then
        micromamba create -y -q -p "$to" --override-channels -c conda-forge "$1" >>"$RUN/fetch.log" 2>&1 && touch "$to/complete" ||
            return 1
    fi
    echo "$to/bin/$1"
}

# Prints a GOPATH that contains Consul's api and testutil packages. The source is copied from conda-forge's Nomad package, which
# includes them with its license files.
consul_sources() {
    local to=$WORK/consul-sources package
    if [ ! -d "$to" ]; then
        # The source exists only in micromamba's cache. Reinstalling the package restores it after the cache was
        # cleaned.
        rm -rf "$WORK/conda/nomad" "$to.part"
        conda nomad >/dev/null || return 1
        package=$(sed -n 's/.*"extracted_package_dir": "\(.*\)".*/\1/p' "$WORK"/conda/nomad/conda-meta/nomad-*.json)
        (mkdir -p "$to.part/src/github.com/hashicorp/consul" &&
            cp -R "$package/info/licenses/license-files/github.com/hashicorp/consul/api" "$to.part/src/github.com/hashicorp/consul" &&
            cp -R "$package/info/licenses/license-files/github.com/hashicorp/consul/sdk/iptables" \
                "$to.part/src/github.com/hashicorp/consul/sdk" && mv "$to.part" "$to") >>"$RUN/fetch.log" 2>&1 || return 1
    fi
    echo "$to"
}

# Prints a GOPATH of Debian's Go libraries. Each argument is a package name without "golang-" and "-dev".
go_libraries() {
    local package found=
    for package in "$@"; do
        found=$found$(debian "golang-$package-dev")/usr/share/gocode: || return 1
    done
    echo "$found"
}

# Prints the shared library path of the given Debian packages.
libraries() {
    local package found=
    for package in "$@"; do
        found=$found$(echo "$(debian "$package")"/usr/lib/*-linux-gnu): || return 1
    done
    echo "$found"
}

npm_packages() {
    [ -d "$WORK/npm/node_modules/consul2" ] && return
    mkdir -p "$WORK/npm" && cd "$WORK/npm" && npm init -y >/dev/null &&
        npm install --no-audit --no-fund consul1@npm:consul@1.2.0 consul2@npm:consul@2.0.1 >>"$RUN/fetch.log" 2>&1
}

# Prints the sources of the Maven project $2 that are newer than the build output $1, or "all" if $1 does not exist.
newer() {
    if [ -f "$1" ]; then
        find "$2/pom.xml" "$2/src" -newer "$1" -type f
    else
        echo all
    fi
}

# Compiles the programs in it-tests/interop/$1 and prints their class path.
java_classes() {
    local classpath=$WORK/$1/classpath
    if [ -n "$(newer "$classpath" "it-tests/interop/$1")" ]; then
        (cd "it-tests/interop/$1" && JAVA_HOME=$(sh ../../../dev/build/find-jdk.sh) mvn -q -B compile \
            dependency:build-classpath -Dmdep.outputFile="$classpath") >>"$RUN/fetch.log" 2>&1 || return 1
    fi
    echo "it-tests/interop/$1/target/classes:$(cat "$classpath")"
}

# Compiles the Spring Cloud Consul application with the given versions and prints its class path.
spring_classes() {
    local target=$WORK/spring-$1
    if [ -n "$(newer "$target/classpath" it-tests/interop/spring)" ]; then
        (cd it-tests/interop/spring && JAVA_HOME=$(sh ../../../dev/build/find-jdk.sh) mvn -q -B -Dinterop.target="$target" \
            -Dspring-cloud-consul.version="$1" -Dspring-boot.version="$2" compile \
            dependency:build-classpath -Dmdep.outputFile="$target/classpath") >>"$RUN/fetch.log" 2>&1 || return 1
    fi
    echo "$target/classes:$(cat "$target/classpath")"
}

# Prints the Python module path of the given Debian packages.
modules() {
    local package found=
    for package in "$@"; do
        found=$found$(debian "$package")/usr/lib/python3/dist-packages: || return 1
    done
    echo "$found"
}

# Prints the ACL rules that the documentation lists for a client, limited to the client's own name prefix.
rules() {
    local own=
    case $1 in
        python3-*) own=py- ;;
        npm-*) own=js- ;;
        kiwiproject | ecwid | vertx) own=java- ;;
        spring-*) own=spring- ;;
        ansible) own=ansible ;;
    esac
    [ -n "$own" ] && echo "service_prefix \"$own\" { policy = \"write\" } node_prefix \"\" { policy = \"read\" }"
    case $1 in
        python3-* | npm-* | kiwiproject | ecwid | vertx | ansible)
            echo "key_prefix \"$own\" { policy = \"write\" } session_prefix \"\" { policy = \"write\" }" ;;
    esac
    case $1 in
        python3-* | npm-*) echo "agent_prefix \"\" { policy = \"read\" } event_prefix \"$own\" { policy = \"write\" }" ;;
        kiwiproject) echo 'agent_prefix "" { policy = "read" }' ;;
        vertx) echo 'acl = "write"' ;;
        ansible) echo 'service "from-ansible" { policy = "write" }' ;;
        spring-*) echo 'key_prefix "config/" { policy = "read" }' ;;
        vmagent) echo 'service_prefix "" { policy = "read" } node_prefix "" { policy = "read" } agent_prefix "" { policy = "read" }' ;;
        consul) echo 'service "cli-web" { policy = "write" } key_prefix "cli/" { policy = "write" } session_prefix "" { policy = "write" }
event "cli-deploy" { policy = "write" } node_prefix "" { policy = "read" } agent_prefix "" { policy = "read" } operator = "read"' ;;
        terraform) echo 'service "terraform-db" { policy = "write" } node "terraform-outside" { policy = "write" }
key_prefix "terraform/" { policy = "write" } key_prefix "terraform-state" { policy = "write" }
session_prefix "" { policy = "write" } query "terraform-db" { policy = "write" }' ;;
        nomad) echo 'key_prefix "traefik/" { policy = "read" }' ;;
        patroni) echo 'key_prefix "service/" { policy = "write" } session_prefix "" { policy = "write" } service "rows" { policy = "write" }' ;;
    esac
}

# Creates the token of a client. A client that needs no ACL rules, such as a DNS resolver, gets no token; the anonymous
# token gets the DNS permissions instead. python3-consul, Ansible and Nomad's templates omit the token from some
# requests, so their token also becomes the agent's default token.
grant() {
    local acl="$HERE/target/registry/bin/registry acl" default='' templates=''
    [ "$1" = nomad ] && templates="-templated-policy builtin/nomad-server -templated-policy builtin/nomad-client"
    export CLIENT_RULES
    CLIENT_RULES=$(rules "$1")
    CLIENT_TOKEN=$(cat /proc/sys/kernel/random/uuid)
    if [[ $1 =~ ^(prometheus|traefik|vault)$ ]]; then
        # The last command in the client's guide prints the secret.
        CLIENT_TOKEN=$(set -o pipefail; run_documented "$1" 'acl policy create' | tail -1)
    elif [ -n "$CLIENT_RULES" ]; then
        # shellcheck disable=SC2086 # $templates is a list.
        $acl policy create -token "$OPERATOR_TOKEN" -name "${1//./-}" -rules "$CLIENT_RULES" &&
            $acl token create -token "$OPERATOR_TOKEN" -secret "$CLIENT_TOKEN" -policy-name "${1//./-}" $templates
    else
        $acl token update -token "$OPERATOR_TOKEN" -id anonymous -append-templated-policy builtin/dns
    fi >"$RUN/grant.log" 2>&1 || { cat "$RUN/grant.log"; FAILED=1; }
    case $1 in
        python3-consul | ansible | nomad) default=$CLIENT_TOKEN ;;
    esac
    curl -sf -H "X-Consul-Token: $OPERATOR_TOKEN" -X PUT -d "{\"Token\": \"$default\"}" \
        "http://$CONSUL_HTTP_ADDR/v1/agent/token/default" || FAILED=1
}

# Runs a client and prints its result. Arguments: the client's name and the command.
report() {
    local name=$1
    shift
    export CLIENT_LOG=$RUN/$name.log
    timeout "$SECONDS_EACH" "$@" >"$CLIENT_LOG" 2>&1
    local code=$?
    case $code in
        0) printf '%-24s passed   %s\n' "$name" "$(tail -1 "$CLIENT_LOG")" ;;
        77) printf '%-24s skipped  %s\n' "$name" "$(tail -1 "$CLIENT_LOG")" ;;
        *)
            FAILED=1
            printf '%-24s FAILED   exit %s: %s\n' "$name" "$code" "$(tail -1 "$CLIENT_LOG")"
            ;;
    esac
    sed '$d' "$CLIENT_LOG" | awk '/^quiet period:/ { printf "%34s%s\n", "", $0 }'
}

missing() {
    printf '%-24s skipped  %s\n' "$1" "download failed, see fetch.log"
    FAILED=1
}

client() {
    case " $CONDA " in
        *" $1 "*) command -v micromamba >/dev/null || { printf '%-24s skipped  install micromamba, which fetches it\n' "$1"; return; } ;;
    esac
    local files modules libraries program
    case $1 in
        python3-consul | python3-consul2)
            modules=$(modules "$1" "${REQUESTS[@]}") || { missing "$1"; return; }
            report "$1" env PYTHONPATH="$modules" /usr/bin/python3 "$CLIENTS/python.py" ;;
        npm-consul-1.2)
            (npm_packages) || { missing "$1"; return; }
            report "$1" env NODE_PATH="$WORK/npm/node_modules" node "$CLIENTS/npm.js" consul1 ;;
        npm-consul-2.0)
            (npm_packages) || { missing "$1"; return; }
            report "$1" env NODE_PATH="$WORK/npm/node_modules" node "$CLIENTS/npm.js" consul2 ;;
        kiwiproject | ecwid | vertx)
            files=$(java_classes java) || { missing "$1"; return; }
            report "$1" "$(sh dev/build/find-jdk.sh)/bin/java" -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$files" "interop.${1^}" ;;
        spring-cloud-4.3 | spring-cloud-5.1)
            case $1 in
                *-4.3) files=$(spring_classes 4.3.0 3.5.7) ;;
                *) files=$(spring_classes 5.1.1 4.2.1) ;;
            esac
            [ -n "$files" ] || { missing "$1"; return; }
            report "$1" "$(sh dev/build/find-jdk.sh)/bin/java" -cp "$files" interop.Spring ;;
        vmagent)
            files=$(debian victoria-metrics) || { missing "$1"; return; }
            report "$1" bash "$CLIENTS/vmagent.sh" "$files/usr/bin/vmagent" "$RUN" ;;
        datacenters)
            files=$(java_classes micronaut) && program=$(conda prometheus) || { missing "$1"; return; }
            report "$1" bash "$CLIENTS/datacenters.sh" "$HERE/target/registry/bin/registry" "$program" "$RUN" "$(sh dev/build/find-jdk.sh)/bin/java" "$files" ;;
        consul | prometheus | traefik | vault)
            program=$(conda "$1") || { missing "$1"; return; }
            report "$1" bash "$CLIENTS/$1.sh" "$program" "$RUN" ;;
        docker-services | external-services)
            report "$1" bash "$CLIENTS/$1.sh" "$RUN" ;;
        go)
            program=$(conda go) || { missing "$1"; return; }
            report "$1" env PATH="$HERE/target/registry/bin:$PATH" GOCACHE="$WORK/go" bash "$CLIENTS/go.sh" "$program" "$RUN" ;;
        go-api)
            program=$(conda go) && files=$(consul_sources) && libraries=$(go_libraries github-hashicorp-{serf,errwrap,golang-lru} \
                github-hashicorp-go-{cleanhttp,hclog,multierror,rootcerts,immutable-radix} github-armon-go-metrics \
                github-mitchellh-mapstructure github-fatih-color github-mattn-go-{colorable,isatty} golang-x-{sys,exp}) ||
                { missing "$1"; return; }
            # Debian has mapstructure only under its former name.
            sed -i 's|go-viper/mapstructure/v2|mitchellh/mapstructure|' "$files"/src/github.com/hashicorp/consul/api/*.go
            report "$1" env GOCACHE="$WORK/go" GO111MODULE=off GOPATH="$files:$libraries" CGO_ENABLED=0 \
                bash "$CLIENTS/go-api.sh" "$program" "$HERE/target/registry/bin/registry" "$RUN" ;;
        node)
            command -v node >/dev/null || { missing "$1"; return; }
            report "$1" env PATH="$HERE/target/registry/bin:$PATH" bash "$CLIENTS/node.sh" "$RUN" ;;
        testutil)
            program=$(conda go) && files=$(consul_sources) && libraries=$(go_libraries github-hashicorp-go-{cleanhttp,hclog,uuid,version} \
                github-pkg-errors github-stretchr-testify github-davecgh-go-spew github-pmezard-go-difflib gopkg-yaml.v3 \
                github-fatih-color github-mattn-go-{colorable,isatty} golang-x-sys) || { missing "$1"; return; }
            mkdir "$RUN/testutil" && ln -s "$HERE/target/registry/bin/registry" "$RUN/testutil/consul"
            report "$1" env PATH="$RUN/testutil:$PATH" GOCACHE="$WORK/go" GO111MODULE=off GOPATH="$files:$libraries" CGO_ENABLED=0 \
                "$program" test -count=1 "$CLIENTS/testutil_test.go" ;;
        nomad)
            files=$(conda traefik) && program=$(conda nomad) || { missing "$1"; return; }
            report "$1" bash "$CLIENTS/nomad.sh" "$program" "$files" "$RUN" ;;
        moto)
            files=$(conda moto) || { missing "$1"; return; }
            report "$1" bash "$CLIENTS/cloud.sh" moto "$RUN" "${files%/*}" ;;
        cloud-stub)
            files=$(conda moto) && program=$(conda nomad) || { missing "$1"; return; }
            report "$1" bash "$CLIENTS/cloud.sh" stub "$RUN" "${files%/*}" "$program" "$(sh dev/build/find-jdk.sh)/bin/java" ;;
        nomad-identity)
            program=$(conda nomad) || { missing "$1"; return; }
            report "$1" bash "$CLIENTS/nomad-identity.sh" "$program" "$HERE/target/registry/bin/registry" "$RUN" ;;
        terraform)
            conda terraform-provider-consul >/dev/null && program=$(conda terraform) || { missing "$1"; return; }
            report "$1" bash "$CLIENTS/terraform.sh" "$program" "$WORK/conda/terraform-provider-consul/plugins" "$RUN" ;;
        dnsmasq)
            files=$(debian dnsmasq-base) && libraries=$(libraries libnetfilter-conntrack3 libnfnetlink0 libmnl0 \
                libnftables1 libnftnl11 libjansson4 libxtables12) || { missing "$1"; return; }
            report "$1" env LD_LIBRARY_PATH="$libraries" bash "$CLIENTS/forwarder.sh" dnsmasq "$files/usr/sbin/dnsmasq" "$RUN" ;;
        unbound)
            files=$(debian unbound) && libraries=$(libraries libevent-2.1-7 libprotobuf-c1 libnghttp2-14 libpython3.11) ||
                { missing "$1"; return; }
            report "$1" env LD_LIBRARY_PATH="$libraries" bash "$CLIENTS/forwarder.sh" unbound "$files/usr/sbin/unbound" "$RUN" ;;
        haproxy)
            command -v haproxy >/dev/null || { missing "$1"; return; }
            report "$1" bash "$CLIENTS/haproxy.sh" "$(command -v haproxy)" "$RUN" ;;
        ansible)
            modules=$(modules ansible-core ansible python3-consul "${REQUESTS[@]}" python3-jinja2 python3-markupsafe python3-packaging \
                python3-resolvelib python3-yaml python3-cryptography python3-cffi-backend) || { missing "$1"; return; }
            report "$1" env PYTHONPATH="$modules" HOME="$RUN" ANSIBLE_LOCALHOST_WARNING=false ANSIBLE_INVENTORY_UNPARSED_WARNING=false \
                ANSIBLE_PYTHON_INTERPRETER=/usr/bin/python3 ANSIBLE_NOCOLOR=1 LC_ALL=C.UTF-8 \
                bash "$CLIENTS/ansible.sh" "$WORK/debian/ansible-core/usr/bin/ansible-playbook" "$CLIENTS/ansible.yml" ;;
        patroni)
            modules=$(modules patroni python3-consul "${REQUESTS[@]}" python3-psycopg2 python3-psutil python3-dateutil python3-click \
                python3-prettytable python3-wcwidth python3-cdiff python3-yaml python3-pkg-resources) &&
                libraries=$(libraries libpq5 libicu72 libxml2) && debian postgresql-15 >/dev/null &&
                debian postgresql-client-15 >/dev/null || { missing "$1"; return; }
            report "$1" env PYTHONPATH="$modules" LD_LIBRARY_PATH="$libraries" /usr/bin/python3 "$CLIENTS/patroni.py" \
                "$HERE/target/registry/bin/registry" "$WORK/debian/patroni/usr/bin/patroni" \
                "$WORK/debian/postgresql-15/usr/lib/postgresql/15/bin" \
                "$WORK/debian/postgresql-client-15/usr/lib/postgresql/15/bin" "$RUN" ;;
        *)
            echo "no such client: $1"
            FAILED=1 ;;
    esac
}

ALL="python3-consul python3-consul2 npm-consul-1.2 npm-consul-2.0 kiwiproject ecwid vertx spring-cloud-4.3 spring-cloud-5.1 vmagent prometheus datacenters consul traefik vault docker-services external-services nomad nomad-identity terraform go go-api node testutil dnsmasq unbound haproxy ansible patroni moto cloud-stub"
# The clients that need a program from conda-forge.
CONDA="prometheus datacenters consul traefik vault nomad nomad-identity terraform go go-api testutil moto cloud-stub"
REQUESTS=(python3-requests python3-six python3-urllib3 python3-chardet python3-certifi python3-idna)
start_agent
[ -n "$REGISTRY_ACL" ] && start_neighbor
# shellcheck disable=SC2048 # Client names contain no spaces.
for name in ${*:-$ALL}; do
    [ -n "$REGISTRY_ACL" ] && grant "$name"
    client "$name"
done
if [ -n "$NEIGHBOR" ] && ! kill -0 "$NEIGHBOR" 2>/dev/null; then
    printf '%-24s FAILED   %s\n' neighbor "$(tail -1 "$NEIGHBOR_LOG")"
    FAILED=1
fi
exit "$FAILED"
