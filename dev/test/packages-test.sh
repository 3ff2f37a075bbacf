#!/usr/bin/env bash
# Tests the packages in target/packages by running the commands of the installation, cluster, upgrade and migration
# guides. Each test host is a Debian root file system without Java that runs systemd in its own namespaces. Requires
# root, debootstrap, micromamba, openssl, Python 3 and rpm. The first run downloads Debian's packages.
#   dev/test/packages-test.sh          runs all parts
#   dev/test/packages-test.sh PART...  runs only the named parts. Name them in this order:
#                                 one earlier ping needrestart consul legacy cluster haproxy upgrade alerts rpm dnf migration
#   EARLIER=/DIR dev/test/packages-test.sh cluster upgrade     starts with the packages of an earlier version
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
packages=$PWD/target/packages
earlier=$PWD/target/earlier-packages
base=$PWD/target/debian
work=$PWD/target/packages-test
cgroups=/sys/fs/cgroup
[[ -d $cgroups/unified ]] && cgroups=$cgroups/unified
export PATH=$PATH:/usr/sbin:/sbin

die() {
    printf 'packages-test: %s\n' "$*" >&2
    exit 1
}

# Creates the base root file system and fills its package cache with the packages that the hosts install later.
make_base() {
    rm -rf "$base" "$base.new"
    debootstrap --variant=minbase --include=systemd-sysv,dbus,adduser,curl,jq,iproute2,procps bookworm "$base.new" >"$work/debootstrap.log" \
        || die "debootstrap failed, see $work/debootstrap.log"
    printf '%s\n' 'APT::Get::Assume-Yes "true";' 'APT::Sandbox::User "root";' >"$base.new/etc/apt/apt.conf.d/test"
    cp -L /etc/resolv.conf "$base.new/etc/resolv.conf"
    DEBIAN_FRONTEND=noninteractive chroot "$base.new" sh -ec '
        apt-get -qq update
        apt-get -qq install --download-only bind9-dnsutils certbot createrepo-c dnf dnf-plugins-core haproxy iputils-ping needrestart \
            python3 rpm rsyslog >/dev/null
        cd /var/cache
        for name in pebble prometheus; do
            apt-get -qq download $name
            dpkg -x ${name}_*.deb /opt/$name
            rm ${name}_*.deb
        done'
    rm "$base.new/etc/resolv.conf"
    mv "$base.new" "$base"
}

# Builds the .deb packages of the previous version with its own scripts, unless they exist.
make_earlier_packages() {
    local version
    sh dev/install/earlier.sh target/earlier
    version=$(<target/earlier/version)
    [[ $(cat "$earlier/version" 2>/dev/null) != "$version" ]] || return 0
    rm -rf "$earlier"
    mkdir -p "$earlier"
    git archive "$version" | tar --extract --directory "$earlier"
    JAVA_HOME=$(sh dev/build/find-jdk.sh) AOT=no XZ_LEVEL=0 sh -ec 'cd "$0"; mkdir target
        sh dev/build/with-runtime.sh ../earlier target/with-runtime/registry
        sh dev/release/packages.sh target/with-runtime/registry' "$earlier" >"$work/earlier.log" 2>&1 \
        || die "failed to build the packages of $version, see $work/earlier.log"
    echo "$version" >"$earlier/version"
}

if [[ -z ${PACKAGES_TEST-} ]]; then
    [[ $(id -u) == 0 ]] || die "the test hosts can be started only by root"
    for program in debootstrap openssl python3 rpm unshare nsenter ip; do
        command -v $program >/dev/null || die "$program is not installed (apt install debootstrap openssl python3 rpm util-linux iproute2)"
    done
    ls "$packages"/registry-agent_*.deb >/dev/null 2>&1 || die "no packages found. To build them: make packages"
    rm -rf "$work"
    mkdir -p "$work"
    compgen -G "$base/var/cache/apt/archives/needrestart_*" >/dev/null || make_base
    [[ $# != 0 && " $* " != *' earlier '* ]] || make_earlier_packages
    CONSUL=$(sh dev/install/consul.sh) || die "Consul is not available. Install micromamba, or set CONSUL"
    export CONSUL
    # The namespaces ensure that all processes and mounts are removed when this script exits.
    PACKAGES_TEST=1 exec unshare --mount --net --pid --fork --kill-child --mount-proc --propagation private "$0" "$@"
fi

# The hosts and the helper programs communicate only with each other.
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
. dev/test/test-hosts.sh

say() {
    printf '%4d s  %s\n' "$SECONDS" "$*"
}

# The function follow runs the shell blocks of the documentation page $1, or only those of its section $2, on the hosts
# that each block names. A block that is marked "eventually" is repeated until it succeeds. Like a reader, the function
# pastes secrets from the output of earlier commands at the prompts. It never edits a block, so no secret can reach the
# shell history.
declare -i blocks=0
install_page=docs/getting-started/install.md
cluster_page=docs/getting-started/cluster.md
upgrade_page=docs/guides/upgrade.md
key='' secret_id='' tokens='' webhook_url=http://10.0.0.254:9000/hook
follow() {
    local line names='' text='' inside='' name
    while IFS= read -r line; do
        case $line in
            '## '*) inside=$([[ -z ${2-} || $line == "## $2" ]] && echo yes || true) ;;
            '```sh run' | '```sh example') ;;
            '```sh '*) names=${line#* } text= ;;
            '```')
                if [[ -n $inside && -n $names ]]; then
                    for name in ${names% eventually}; do
                        # Stop the load that goes through the client agents, because those agents are upgraded next.
                        [[ $1/$name != "$upgrade_page/web1" ]] || rm -f "$work/servers"
                        run_block "$name" "$text" "${names##* }"
                    done
                    blocks+=1
                fi
                names=
                ;;
            *) text+=$line$'\n' ;;
        esac
    done <"$1"
}

# Runs the block $2 on the host $1. $3 is the last word of the block's opening line.
run_block() {
    local text=$2 output=$work/$1/output
    # Do not wait five minutes for the tutorial's notification.
    text=${text//'handler_type = "http"'/$'handler_type = "http"\n  risk_delay = "30s"'}
    say "$1: ${text%%$'\n'*}"
    case $text in
        *-encrypt=-*) echo "$key" ;;
        read*_token*) echo "$tokens" ;;
        read*webhook_url*) echo "$webhook_url" ;;
    esac >"$work/$1/root/root/.input"
    if [[ $3 == eventually ]]; then
        within 60 "$1" "$text"
        return
    fi
    # "set -e" ignores a failure before "&&", so check the block's status too.
    on_host "$1" "exec <.input; ${text}((\$? == 0)); declare -p | grep -E '^declare -. (CONSUL_|[a-z]+_(token|url)=)' >.exports || true" >"$output" 2>&1 \
        || die "$1: $text$(tail -n 20 "$output")"
    case $text in
        *-encrypt=-*) require_printed "${text%% &&*}" ;;
        'registry setup -server -acl '*)
            cp "$output" "$work/printed"
            key=$(grep -oE '[A-Za-z0-9+/]{43}=' "$output")
            ;;
        *'registry acl bootstrap'*)
            require_printed "${text%%$'\n'*}"
            secret_id=$(tail -n 1 "$output")
            ;;
        'registry acl token create'*) tokens=$(<"$output") ;;
    esac
}

require_printed() {
    grep -qxF "    $1" "$work/printed" || die "the first server did not print: $1"
}

# Follows the tutorial while sampling the process list of all hosts, and checks where its secrets have gone.
follow_tutorial() {
    while sleep 0.1; do ps -eww -o args=; done >"$work/arguments" &
    local sampler=$! name
    follow "$cluster_page"
    kill $sampler
    grep -qE -- '-Xmx.* acl token create' "$work/arguments" || die "the samples of the process list missed the CLI"
    on_host s1 'registry acl token list -format=json >/tmp/tokens
        jq -e "map(select(any(.Policies[]?; .Name == \"global-management\"))) | length == 1" /tmp/tokens >/dev/null
        jq -er ".[].SecretID | select(length == 36)" /tmp/tokens' >"$work/secrets" || die "expected exactly one management token"
    printf '%s\n' "$key" "$webhook_url" >>"$work/secrets"
    ! grep -m 1 -Ff "$work/secrets" "$work/arguments" || die "a secret appeared in the arguments of a process"
    for name in s1 s2 s3 web1 web2; do
        on_host "$name" journalctl >"$work/last"
        ! grep -m 1 -Ff "$work/secrets" "$work/last" || die "$name: a secret appeared in the log"
    done
    ! grep -rlF "$secret_id" "$work"/*/upper/etc "$work"/{s2,s3,web1,web2}/upper/root || die "the management token has left the shell on s1"
}

leader='curl -sf localhost:8500/v1/status/leader | grep -q :'

part_one() {
    boot one 10.0.0.10
    on_host one '! command -v java'
    on_host one 'find / -xdev -not -path "/var/log/*" -not -path "/var/cache/*" -not -path "/var/lib/dpkg/*" | sort >/var/cache/before'
    say 'one: without a configuration, the service fails once and names registry setup'
    on_host one 'apt install ./registry-agent_*.deb; if systemctl start registry; then exit 1; fi' >"$work/last" 2>&1 || die "$(cat "$work/last")"
    within 30 one 'test "$(systemctl show -p ActiveState -p NRestarts registry | sort | xargs)" = "ActiveState=failed NRestarts=0"
        journalctl -o cat -t registry >/tmp/log; cat /tmp/log; test "$(wc -l </tmp/log)" = 1; grep -q "registry setup" /tmp/log'
    follow "$install_page" 'Install the packages'
    # The test needs procps, but the packages do not depend on it.
    on_host one 'rm /bin/kill'
    follow "$install_page" 'Start a single server'
    within 60 one "$leader"
    within 60 one 'registry catalog services | grep -qx ssh'
    within 60 one 'systemctl show -p StatusText registry | grep -q "=leader one, 1 server, 1 service"'
    on_host one 'test "$(stat -c "%a %U:%G" /etc/consul.d{/00-setup.hcl,} /var/lib/registry{,-snapshots} | tr "\n" ,)" = "640 root:registry,750 root:registry,700 registry:registry,700 registry:registry,"'
    within 90 one 'ls /var/lib/registry-snapshots/*.snap'
    on_host one 'test "$(ps -o user= -C registry)" = registry'
    # Check that the agent has mapped its AOT cache, and that a command loads nearly all classes from the other cache.
    on_host one 'grep -q /lib/agent.aot "/proc/$(systemctl show -p MainPID --value registry)/maps"'
    on_host one 'REGISTRY_JAVA_OPTS=-Xlog:class+load:file=/tmp/classes registry members >/dev/null
        test "$(grep -c "shared objects file" /tmp/classes)" -gt 2000; test "$(grep -vc "shared objects file" /tmp/classes)" -lt 500'
    on_host one 'size=$(dpkg-query -W -f "\${Installed-Size}" registry-agent); echo "$size KB" >&2; test "$size" -lt 240000'
    on_host one 'man() { zcat "/usr/share/man/man1/$1.1.gz"; }; man registry | grep -q "^.SH COMMANDS"
        . /usr/share/bash-completion/completions/registry; COMP_LINE="registry mem" COMP_POINT=12; _registry; test "${COMPREPLY[*]}" = members'
    on_host one 'grep -q "^#compdef registry" /usr/share/zsh/*/_registry; grep -q "^complete " /usr/share/fish/vendor_completions.d/registry.fish'

    say 'one: stopping the unit is not a failure, and the watchdog restarts a hung agent'
    on_host one 'systemctl stop registry; test "$(systemctl is-active registry)" = inactive'
    on_host one 'mkdir -p /run/systemd/system/registry.service.d; printf "[Service]\nWatchdogSec=6\n" >/run/systemd/system/registry.service.d/test.conf
        systemctl daemon-reload; systemctl start registry; kill -STOP "$(systemctl show -p MainPID --value registry)"'
    within 90 one 'test "$(systemctl show -p NRestarts --value registry)" -ge 1 && systemctl is-active registry'
    on_host one 'rm -r /run/systemd/system/registry.service.d; systemctl daemon-reload'

    say 'one: the consul command works, and its unit cannot displace the agent'
    on_host one 'apt install ./registry-as-consul_*.deb; systemctl start consul || systemctl stop consul
        systemctl is-active registry; test "$(stat -c %U /var/lib/registry)" = registry' >"$work/last" 2>&1 || die "$(cat "$work/last")"
    within 60 one "$leader && consul catalog services | grep -qx ssh"
    on_host one 'consul leave; sleep 2; test "$(systemctl is-active registry)" = inactive && apt purge registry-as-consul' >"$work/last" 2>&1

    follow "$install_page" Uninstall
    on_host one 'rm /etc/consul.d/{00-setup.hcl,ssh.json} /var/lib/registry-snapshots/*.snap; rmdir /etc/consul.d /opt/consul /var/lib/registry-snapshots
        find / -xdev -not -path "/var/log/*" -not -path "/var/cache/*" -not -path "/var/lib/dpkg/*" | sort | comm -13 /var/cache/before - >/tmp/added
        grep -vE "^/(tmp|root|run|dev|proc|sys|etc/(passwd|group|shadow|gshadow|subuid|subgid)-?$|var/tmp|var/lib/(apt|systemd))" /tmp/added >/tmp/left || true
        test ! -s /tmp/left || { cat /tmp/left; exit 1; }' || die "files remain after the packages were removed"
    say 'one: ok'
}

# Upgrades both packages from the previous version, without a terminal and with edited files.
part_earlier() {
    local name old='$(systemctl show -p MainPID --value registry registry-haproxy)'
    boot earlier 10.0.0.17
    mkdir "$work"/earlier/root/root/{old,new}
    for name in registry-agent registry-haproxy; do
        next_version $name
        mv "$work/${name}_new.deb" "$work/earlier/root/root/new"
        cp "$earlier/target/packages/$name"_*.deb "$work/earlier/root/root/old"
    done
    must earlier 'apt install ./old/*.deb
        registry setup -server -acl=false -bind=127.0.0.1
        echo REGISTRY_HEAP=300m >>/etc/default/registry
        printf "services:\n  web:\n    bind: 127.0.0.1:9001\n" >/etc/registry-haproxy.yaml
        sha256sum /etc/default/registry /etc/registry-haproxy.yaml >sums
        systemctl start registry registry-haproxy'
    within 60 earlier "$leader && registry-haproxy status | grep web"
    must earlier "echo \"$old\" | grep . >pids; apt install ./new/*.deb"
    within 60 earlier "$leader && registry-haproxy status | grep web && ! echo \"$old\" | grep -xFf pids"
    must earlier 'sha256sum --check sums
        test "$(stat -c "%n %a" /etc/registry-haproxy.yaml*)" = "/etc/registry-haproxy.yaml 600"
        apt remove registry-haproxy; apt install ./new/registry-haproxy_*.deb; sha256sum --check sums
        apt purge registry-haproxy; test ! -e /etc/registry-haproxy.yaml'

    say 'earlier: a new installation gets the example, and keeps it in an upgrade'
    must earlier 'apt install ./registry-haproxy_*.deb; cp /etc/registry-haproxy.yaml example
        apt install ./new/registry-haproxy_*.deb; cmp /etc/registry-haproxy.yaml example
        test "$(stat -c %a /etc/registry-haproxy.yaml)" = 600
        apt purge registry-haproxy; test ! -e /etc/registry-haproxy.yaml'
    power_off earlier
    say 'earlier: ok'
}

# Runs a ping check without and with its drop-in.
part_ping() {
    local check='curl -s localhost:8500/v1/agent/checks | jq ".ping | .Status + .Output" | grep'
    boot ping 10.0.0.13
    must ping 'apt install ./registry-agent_*.deb iputils-ping
        registry setup -server -acl=false -bind=127.0.0.1
        echo "enable_local_script_checks = true
            check { name = \"ping\" args = [\"ping\", \"-c1\", \"127.0.0.1\"] interval = \"1s\" }" >/etc/consul.d/ping.hcl
        systemctl start registry'
    within 60 ping "$check 'critical.*not permitted'"
    must ping 'install -D -m 644 -t /etc/systemd/system/registry.service.d /usr/share/doc/registry-agent/examples/systemd/checks-with-ping.conf
        systemctl daemon-reload; systemctl restart registry
        systemctl show -p AmbientCapabilities registry | grep cap_net_bind_service'
    within 60 ping "$check passing"
    power_off ping
    say 'ping: ok'
}

# Checks that needrestart, in the automatic mode that Ubuntu uses, restarts an outdated Consul but not registry's agent.
part_needrestart() {
    # Replaces the executable of the unit $1, and prints whether needrestart then restarts the unit.
    local outcome='outcome() {
        pid=$(systemctl show -p MainPID --value $1); file=$(readlink /proc/$pid/exe)
        cp -p $file $file.new; mv $file.new $file
        needrestart -l -r a >needrestart.log 2>&1; cat needrestart.log >&2; grep -q $1.service needrestart.log
        [ "$(systemctl show -p MainPID --value $1)" = $pid ] && echo deferred || echo restarted
    }'
    boot needrestart 10.0.0.14
    cp "$CONSUL" "$work/needrestart/root/usr/local/bin/hashicorp-consul"
    must needrestart "$outcome"'
        apt install --no-install-recommends ./registry-agent_*.deb needrestart
        registry setup -server -acl=false -bind=127.0.0.1
        systemctl start registry
        test "$(outcome registry)" = deferred
        systemctl stop registry
        # As on a migrated host without registry-as-consul, the unit belongs to the site.
        systemd-run --unit consul --service-type notify registry agent -server -bootstrap -bind 127.0.0.1 -data-dir /srv/consul
        test "$(outcome consul)" = deferred
        systemctl stop consul
        systemd-run --unit consul --service-type exec hashicorp-consul agent -dev
        test "$(outcome consul)" = restarted'
    power_off needrestart
    say 'needrestart: ok'
}

# Sets up a new host with files that were written for HashiCorp's package.
part_consul() {
    boot consul 10.0.0.16
    on_host consul 'apt install ./registry-agent_*.deb ./registry-as-consul_*.deb
        echo "data_dir = \"/opt/consul\" server = true bootstrap_expect = 1 ports { dns = 53 }" >/etc/consul.d/consul.hcl
        rm /bin/kill
        echo RACK=7 >>/etc/default/registry
        echo SITE=north >/etc/consul.d/consul.env
        systemctl enable --now consul' >"$work/last" 2>&1 || die "$(cat "$work/last")"
    within 60 consul "$leader"
    on_host consul 'set -x
        grep -zx SITE=north "/proc/$(systemctl show -p MainPID --value consul)/environ"
        grep -zx RACK=7 "/proc/$(systemctl show -p MainPID --value consul)/environ"
        test "$(systemctl show -p NoNewPrivileges -p ProtectHome -p ProtectSystem -p User consul | sort | xargs)" = "NoNewPrivileges=no ProtectHome=no ProtectSystem=no User=consul"
        chown -R consul:consul /etc/consul.d; chmod 640 /etc/consul.d/consul.hcl
        systemctl restart consul; systemctl reload consul
        apt purge registry-as-consul
        test -z "$(pgrep -u consul; find /etc/systemd -name consul.service)"
        userdel --remove consul
        test -d /opt/consul/db
        # An existing directory keeps its owner and mode.
        chown nobody /opt/consul; chmod 751 /opt/consul
        apt install ./registry-as-consul_*.deb
        test "$(stat -c "%a %U" /opt/consul)" = "751 nobody"
        # A link to a disk that is not mounted stays too.
        rm -r /opt/consul; ln -s /mnt/consul /opt/consul
        dpkg -i registry-as-consul_*.deb
        test -L /opt/consul' >"$work/last" 2>&1 || die "$(cat "$work/last")"
    say 'consul: ok'
}

# Runs the setup of LegacyRecipeIT with the packages and a real HAProxy.
part_legacy() {
    boot legacy 10.0.0.11
    cp it-tests/src/test/resources/legacy/* "$work/legacy/root/root"
    on_host legacy 'apt install ./registry-agent_*.deb ./registry-as-consul_*.deb haproxy python3
        cp shop.json /etc/consul.d
        install write-backend.sh /usr/local/bin
        systemd-run --unit web python3 -m http.server 80
        systemd-run --unit agent consul agent -server -bootstrap-expect 1 -data-dir /tmp/consul -node=shop1 -config-dir /etc/consul.d' >"$work/last" 2>&1 || die "$(cat "$work/last")"
    within 60 legacy "$leader"
    on_host legacy 'systemd-run --unit watch consul watch -type=service -service=shop /usr/local/bin/write-backend.sh' >"$work/last" 2>&1
    within 60 legacy 'grep -q "server shop1 10.0.0.11:80 check" /etc/haproxy/shop.cfg'
    within 60 legacy 'journalctl -u haproxy | grep -qi reload'
    within 60 legacy 'test "$(curl -s localhost:8500/v1/health/checks/shop | jq -r ".[].Status")" = passing'
    say 'legacy: ok'
}

# Repeats the command $3... while the file $1 exists, and appends each failure to the file $2.
repeat_while() {
    local marker=$1 failures=$2 attempts=0
    shift 2
    while [[ -e $marker ]]; do
        "$@" >"$failures.last" 2>&1 || { date +%T; cat "$failures.last"; } >>"$failures"
        attempts=$((attempts + 1))
        echo $attempts >"$failures.attempts"
        sleep 0.05
    done
}

# Starts a webhook receiver, Pebble in place of Let's Encrypt, and a name server that maps every name to web2.
start_internet() {
    local pebble=$base/opt/pebble/usr/bin
    python3 -u -c '
from http.server import BaseHTTPRequestHandler, HTTPServer
class Webhook(BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.send_response(200)
        self.end_headers()
HTTPServer(("10.0.0.254", 9000), Webhook).serve_forever()' >"$work/notifications" 2>"$work/webhook.log" &
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble -keyout "$work/pebble.key" -out "$work/pebble.pem" 2>/dev/null
    cat >"$work/pebble.json" <<END
{"pebble": {"listenAddress": "10.0.0.254:14000", "managementListenAddress": "10.0.0.254:15000", "httpPort": 80,
  "certificate": "$work/pebble.pem", "privateKey": "$work/pebble.key"}}
END
    "$pebble/pebble-challtestsrv" -defaultIPv4 10.0.0.5 -defaultIPv6= -http01= -https01= -tlsalpn01= -dns01 127.0.0.1:8053 >"$work/dns.log" 2>&1 &
    PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 "$pebble/pebble" -config "$work/pebble.json" -dnsserver 127.0.0.1:8053 >"$work/pebble.log" 2>&1 &
    within 60 web2 'curl -sSfk -o root.pem https://10.0.0.254:15000/roots/0'
    on_host web2 'echo "10.0.0.5 shop.example.org" >>/etc/hosts
        echo "cacert = /root/root.pem" >.curlrc
        mkdir -p .config/letsencrypt
        printf "server = https://10.0.0.254:14000/dir\nno-verify-ssl = true\n" >.config/letsencrypt/cli.ini'
}

# Waits until the webhook has received a notification that matches the regular expression $1.
await_notification() {
    local end=$((SECONDS + 90))
    until grep -qE "$1" "$work/notifications"; do
        ((SECONDS < end)) || die "no notification matches $1: $(cat "$work/notifications")"
        sleep 0.5
    done
}

site='curl -sSf https://shop.example.org'

part_cluster() {
    local name
    for name in s1 s2 s3 web1 web2; do
        boot "$name" "10.0.0.$((${#name} == 2 ? ${name#s} : 3 + ${name#web}))"
    done
    start_internet
    follow_tutorial
    for name in s2 s3 web1 web2; do
        on_host "$name" "echo 'export CONSUL_HTTP_TOKEN=$secret_id' >>.exports"
    done
    grep -qx 'Hello from web2' "$work/web2/output" || die "the site did not fail over: $(cat "$work/web2/output")"
    await_notification '\[DEGRADED\] web '
    on_host web1 'systemctl start web'
    await_notification '\[RESOLVED\] web '
    within 60 web2 "$site | grep web1"
    within 60 web1 'registry status && registry why web | grep "2 of 2 instances"'
    within 60 web1 'registry kv get -keys registry-haproxy/ | grep web2'
    on_host web1 'test "$(registry members | grep -c alive)" = 5'
    on_host web1 'test "$(registry operator raft list-peers | grep -cE "leader|follower")" = 3'
    within 60 web2 'systemctl show -p StatusText registry | grep "=3 servers, 1 service"'
    within 90 s1 'ls /var/lib/registry-snapshots/*.snap'
    for name in s1 s2 s3 web1 web2; do
        on_host "$name" 'curl -sSf -o /tmp/ui.html localhost:8500/ui/; grep -qi "<html" /tmp/ui.html
            test "$(curl -s -X PUT -o /dev/null -w "%{http_code}" localhost:8500/v1/kv/anonymous)" = 403
            test "$(ss -Hltn "( sport = :8500 or sport = :8600 )" | grep -vc 127.0.0.1)" = 0
            test -z "$(setpriv --reuid nobody --regid nogroup --clear-groups grep -rsl . /etc/consul.d /etc/registry-haproxy.yaml)"
            # The remaining parts call the API with the management token.
            echo "header = \"X-Consul-Token: $CONSUL_HTTP_TOKEN\"" >>.curlrc' || die "$name: the web UI, the API or a secret has the wrong permissions"
    done
    on_host s1 "$(grep -m 1 '^registry setup' "$cluster_page")" >"$work/last"
    grep -q 'is unchanged' "$work/last" && grep -qxF "    $key" "$work/last" || die "repeated setup: $(cat "$work/last")"

    within 30 web1 'dig @127.0.0.1 -p 8600 +short web.service.consul | grep -x 10.0.0.5'
    on_host web1 'test "$(curl -q -sSf localhost:8500/v1/catalog/services)" = {}' || die "the DNS token gave permissions to anonymous requests"

    say 'web1: a reload fails on a broken file, and status reports it'
    on_host web1 'echo "service { nmae = 1 }" >/etc/consul.d/typo.hcl
        if systemctl reload registry; then exit 1; fi; systemctl is-active registry' >"$work/last" 2>&1 || die "$(cat "$work/last")"
    within 30 s1 '{ registry status || :; } | grep "reload failed"'
    on_host web1 'rm /etc/consul.d/typo.hcl; systemctl reload registry'
    within 30 s1 'registry status'

    say 'web1: a stopped agent does not leave, and keeps its lock'
    on_host web1 'id=$(curl -sf -X PUT -d "{\"NodeChecks\": []}" localhost:8500/v1/session/create | jq -r .ID)
        curl -sf -X PUT "localhost:8500/v1/kv/restart?acquire=$id" | grep -q true
        systemctl stop registry'
    on_host s1 'curl -sf localhost:8500/v1/catalog/service/web | jq length | grep -qx 2' || die "stopping the agent deregistered its service"
    on_host web1 'systemctl start registry'
    within 60 web1 'curl -sf localhost:8500/v1/kv/restart | jq -en "input[0].Session"; registry status'
    say 'cluster: ok'
}

# Checks that registry-haproxy rejects an invalid configuration, reloads a valid one, and restarts after SIGKILL.
# part_cluster must run first.
part_haproxy() {
    on_host web2 'input=/etc/registry-haproxy.yaml
        cp $input valid.yaml
        sed "s/^  web:/&\n    slots: many/" valid.yaml >$input
        if systemctl reload registry-haproxy; then exit 1; fi
        journalctl -u registry-haproxy | grep -F "$input:16: services.web.slots: expected a number"
        systemctl is-active registry-haproxy
        '"$site"'
        sed "s/:443/:444/" valid.yaml >$input
        systemctl reload registry-haproxy' >"$work/last" 2>&1 || die "$(cat "$work/last")"
    within 30 web2 "$site:444"
    on_host web2 'cp valid.yaml /etc/registry-haproxy.yaml; systemctl kill -s KILL registry-haproxy'
    within 60 web2 "$site && systemctl is-active registry-haproxy"
    on_host web2 'test "$(systemctl show -p NRestarts --value registry-haproxy)" = 1'
    say 'haproxy: ok'
}

# Repacks the package $1 with a higher version and a changed example, as $work/$1_new.deb.
next_version() {
    local new=$work/new
    dpkg-deb -R "$packages/$1"_*.deb "$new"
    sed -i "s/^Version: .*/&+new/" "$new/DEBIAN/control"
    find "$new" -name registry-haproxy.yaml -exec sed -i '$a # This line is new.' {} +
    dpkg-deb --root-owner-group -Zgzip -z0 -b "$new" "$work/$1_new.deb" >/dev/null
    rm -r "$new"
}

# Upgrades the cluster under load. part_cluster must run first.
part_upgrade() {
    local name
    next_version registry-agent
    for name in s1 s2 s3 web1 web2; do
        mkdir "$work/$name/root/root/new"
        cp "$work/registry-agent_new.deb" "$work/$name/root/root/new"
    done
    for name in s1 s2 s3; do
        on_host "$name" 'echo "$CONSUL_HTTP_TOKEN" >registry-token; sed -i "s/^#REGISTRY_UPGRADE_TOKEN_FILE/REGISTRY_UPGRADE_TOKEN_FILE/" /etc/default/registry
            # These lines are valid for systemd, but not for a shell.
            printf "%s\n" "; tuning" "REGISTRY_JAVA_OPTS=-Xss1m -Dsite=(north)" >>/etc/default/registry'
    done
    on_host s1 'curl -sf -X PUT -d kept localhost:8500/v1/kv/kept >/dev/null'
    for name in s1 web1; do
        on_host "$name" 'id=$(curl -sf -X PUT localhost:8500/v1/session/create | jq -r .ID)
            curl -sf -X PUT "localhost:8500/v1/kv/lock/$HOSTNAME?acquire=$id" | grep true' >"$work/last" 2>&1 || die "no lock on $name: $(cat "$work/last")"
    done
    touch "$work/servers" "$work/all"
    repeat_while "$work/servers" "$work/writes" on_host web1 'curl -sSf -m 20 -X PUT -d x localhost:8500/v1/kv/load' &
    repeat_while "$work/servers" "$work/reads" on_host web2 'curl -sSf -m 20 "localhost:8500/v1/kv/kept?consistent" && curl -sSf -m 20 "localhost:8500/v1/health/service/web?passing" | grep -q web' &
    repeat_while "$work/all" "$work/requests" on_host web2 "$site -m 20" &
    # Retry, because this server is also restarted.
    repeat_while "$work/all" "$work/instances" on_host s1 'curl -sSf --retry 60 --retry-delay 1 --retry-all-errors "localhost:8500/v1/health/service/web?passing" | jq length | grep -x 2' &
    follow "$upgrade_page"
    rm "$work/all"
    for name in s1 s2 s3 web1 web2; do
        on_host "$name" "dpkg-query -W registry-agent | grep -qF +new; systemctl is-active registry
            readlink /proc/\$(systemctl show -p MainPID --value registry)/exe | grep 'runtime/bin/java\$'" >"$work/last" 2>&1 \
            || die "$name does not run the new version: $(cat "$work/last")"
    done
    within 60 web1 'test "$(curl -sf "localhost:8500/v1/kv/kept?raw")" = kept'
    on_host web1 'test "$(curl -sf "localhost:8500/v1/kv/lock?recurse" | jq "map(select(.Session)) | length")" = 2' || die "a lock was lost during the upgrade"
    for name in writes reads requests instances; do
        say "$name during the upgrade: $(cat "$work/$name.attempts"), failed: $(cat "$work/$name" 2>/dev/null | wc -l)"
        [[ ! -s $work/$name ]] || die "failed during the upgrade: $(cat "$work/$name")"
    done
}

# Evaluates the alert rules against the cluster's metrics. part_cluster must run first.
part_alerts() {
    local prometheus=$base/opt/prometheus/usr/bin api=http://127.0.0.1:9090/api/v1 name
    # Prometheus scrapes the agents over the network.
    for name in s1 s2 s3; do
        on_host "$name" 'cat >/etc/consul.d/metrics.hcl <<END
client_addr = "0.0.0.0"
telemetry { prometheus_retention_time = "5m" disable_hostname = true }
END
systemctl restart registry'
        within 60 "$name" "$leader"
    done
    on_host web2 'echo "listen: 0.0.0.0:9199" >>/etc/registry-haproxy.yaml; systemctl restart registry-haproxy'
    on_host s1 'curl -sf -X PUT -d x localhost:8500/v1/kv/load >/dev/null'
    "$prometheus/promtool" check rules registry-agent/src/main/dist/etc/prometheus-alerts.yaml >"$work/last" 2>&1 || die "$(cat "$work/last")"
    # Make the alerts fire sooner than in production.
    sed -E 's/for: .*/for: 1s/' registry-agent/src/main/dist/etc/prometheus-alerts.yaml >"$work/rules.yaml"
    cat >"$work/prometheus.yaml" <<END
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [rules.yaml]
scrape_configs:
  - job_name: registry
    metrics_path: /v1/agent/metrics
    params: {format: [prometheus]}
    authorization: {credentials: $secret_id}
    static_configs: [{targets: ['10.0.0.1:8500', '10.0.0.2:8500', '10.0.0.3:8500']}]
  - job_name: registry-haproxy
    static_configs: [{targets: ['10.0.0.5:9199']}]
END
    "$prometheus/prometheus" --config.file="$work/prometheus.yaml" --storage.tsdb.path="$work/tsdb" \
        --web.listen-address=127.0.0.1:9090 >"$work/prometheus.log" 2>&1 &
    # Ignore RegistrySlowWrites, because write latency depends mostly on the host that runs the test.
    local firing='ALERTS{alertstate="firing",alertname!="RegistrySlowWrites"}'
    query() { curl -sf --data-urlencode "query=$1" "$api/query" | jq -r '.data.result[] | .metric.alertname // .metric.__name__' | sort -u; }
    # shellcheck disable=SC2013 # Metric names contain no spaces.
    for name in $(grep -oE '(consul|registry_haproxy)_[A-Za-z_]+' "$work/rules.yaml" | grep -vE 'agent_tls|snapshot_agent' | sort -u); do
        local end=$((SECONDS + 60))
        until [[ $(query "$name") == "$name" ]]; do
            ((SECONDS < end)) || die "an alert uses $name, which no program exports"
            sleep 0.5
        done
    done
    sleep 5
    query "$firing" >"$work/last"
    [[ ! -s $work/last ]] || die "alerts are firing for a healthy cluster: $(cat "$work/last")"
    on_host s3 'systemctl stop registry'
    on_host web1 'systemctl stop web'
    on_host web2 'systemctl stop web'
    local end=$((SECONDS + 90)) wanted=$'HaproxyServiceWithoutInstances\nRegistryAgentDown\nRegistryServerMissing\nRegistryServerUnhealthy\nRegistryServicesDown'
    until [[ $(query "$firing") == "$wanted" ]]; do
        ((SECONDS < end)) || die "expected these alerts: $wanted, but found: $(query "$firing")"
        sleep 0.5
    done
    on_host s2 'systemctl stop registry'
    end=$((SECONDS + 90))
    until query "$firing" | grep -qx RegistryNoLeader; do
        ((SECONDS < end)) || die "no alert for a cluster without a leader"
        sleep 0.5
    done
    say 'alerts: ok'
}

# Tests the files and scriptlets of the .rpm packages. They are installed in a Debian root file system, not on Red Hat.
part_rpm() {
    root_of rpm
    local root=$work/rpm/root
    mount -t proc proc "$root/proc"
    mount --bind /dev "$root/dev"
    rpm --root "$root" --dbpath /var/lib/rpm --nodeps --install "$packages"/registry-*.rpm >"$work/last" 2>&1 || die "rpm: $(cat "$work/last")"
    ip address add 10.0.0.12/24 dev switch
    chroot "$root" sh -ec '
        test "$(stat -c "%a %U:%G" /etc/consul.d)" = "750 root:registry"
        test "$(stat -c "%a %U:%G" /opt/consul)" = "700 consul:consul"
        test "$(stat -c %a /etc/registry-haproxy.yaml)" = 600
        test ~consul = /home/consul
        registry setup -server -acl=false -bind=127.0.0.1
        su -s /bin/sh registry -c "registry validate /etc/consul.d"
        registry-haproxy run --help >/dev/null
        su -s /bin/sh registry -c "consul agent -dev" >/tmp/log 2>&1 &
        for i in $(seq 60); do consul members 2>/dev/null | grep -q alive && break; sleep 1; done
        consul members | grep alive
        consul leave' >"$work/last" 2>&1 || die "rpm: $(cat "$work/last" "$root/tmp/log")"
    rpm --root "$root" --dbpath /var/lib/rpm --nodeps --erase registry-as-consul registry-haproxy registry-agent >"$work/last" 2>&1 || die "rpm: $(cat "$work/last")"
    [[ ! -e $root/usr/lib/registry && ! -e $root/usr/bin/consul ]] || die "rpm: files remain after the packages were removed"
    say 'rpm: ok'
}

. dev/test/migration/part.sh
. dev/test/migration/dnf.sh

parts=("$@")
((${#parts[@]})) || parts=(one earlier ping needrestart consul legacy cluster haproxy upgrade alerts rpm dnf migration)
for part in "${parts[@]}"; do
    "part_$part"
done
if (($# == 0)); then
    written=$(grep -h '^ *```sh ' "$install_page" "$cluster_page" "$upgrade_page" | grep -vcE ' (run|example)$')
    ((blocks == written)) || die "only $blocks of the $written documented blocks were run"
fi
say 'all parts passed'
