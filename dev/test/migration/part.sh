# shellcheck shell=bash
# The part "migration" of dev/test/packages-test.sh, which sources this file. It follows the migration guides on a site
# with a real Consul. provision.sh describes the hosts.
# shellcheck disable=SC2154 # The test script sets $leader and $work.

migration_page=docs/guides/migrate-from-consul.md
migration_pages=("$migration_page" docs/guides/migrated-hosts.md docs/guides/roll-back-to-consul.md)
first=download-s1
servers=(download-s1 package-s2 package-s3)
clients=(download-c1 package-c2)
nodes=("${servers[@]}" "${clients[@]}")
declare -A addresses=([download-s1]=10.0.0.21 [package-s2]=10.0.0.22 [package-s3]=10.0.0.23
    [download-c1]=10.0.0.24 [package-c2]=10.0.0.25 [download-c3]=10.0.0.26)
declare -i generation=0

# Runs the script $2 on the host $1, and exits if it fails. Its output is then in $work/last.
must() {
    on_host "$1" "$2" >"$work/last" 2>&1 || die "$1: $2"$'\n'"$(tail -n 20 "$work/last")"
}

# Runs the script $1 on all nodes.
everywhere() {
    local name
    for name in "${nodes[@]}"; do must "$name" "$1"; done
}

# Prints the first shell block of the guides that contains $1, and records its file and line number.
block() {
    awk -v wanted="$1" -v used="$work/used" '
        /^```sh/ { line = FILENAME ":" FNR; text = ""; next }
        /^```$/ && index(text, wanted) { printf "%s", text; print line >>used; found = 1; exit }
        { text = text $0 "\n" }
        END { if (!found) print "echo the guides have no such block; false" }' "${migration_pages[@]}"
}

boot_node() {
    local root=$work/$1/root
    boot "$1" "${addresses[$1]}"
    cp dev/test/migration/provision.sh "$root/root"
    cat /proc/sys/kernel/random/uuid >"$root/root/node-token"
    echo 'deb [trusted=yes] file:/srv ./' >"$root/etc/apt/sources.list"
    cp "$work"/repository/* "$root/srv"
    cp "$CONSUL" "$root/root/consul"
    must "$1" 'apt update'
}

# Creates the least privileged token of the node $1, and gives its shell the management token.
create_node_token() {
    echo "export CONSUL_HTTP_TOKEN=$management_token" >"$work/$1/root/root/.exports"
    must $first "consul acl policy create -name $1 -rules 'node \"$1\" { policy = \"write\" }
            service \"billing\" { policy = \"write\" } key \"generation\" { policy = \"read\" }'
        consul acl token create -policy-name $1 -secret $(<"$work/$1/root/root/node-token")"
}

start_consul_site() {
    local name
    dev/test/migration/consul-package.sh "$work/repository" 1.0 "$CONSUL"
    # A rollback must not install the newest version.
    dev/test/migration/consul-package.sh "$work/repository" 2.0 /bin/false
    for name in "${nodes[@]}"; do boot_node "$name"; done
    # Like Ansible's role, the site starts with its unit in the directory of the packages.
    for name in "${servers[@]}"; do must "$name" 'UNIT_DIR=/usr/lib/systemd/system ./provision.sh install'; done
    within 90 $first 'curl -sf -X PUT localhost:8500/v1/acl/bootstrap'
    management_token=$(jq -r .SecretID "$work/last")
    for name in "${nodes[@]}"; do create_node_token "$name"; done
    for name in "${clients[@]}"; do must "$name" './provision.sh install'; done
    must $first 'consul kv put generation 0
        consul acl policy create -name upgrade -rules "operator = \"read\""
        consul acl token create -policy-name upgrade'
    upgrade_token=$(awk '/^SecretID/ { print $2 }' "$work/last")
}

# Checks that all nodes run the program $1 (consul or java) and serve the newest data after the step $2. Then writes
# newer data.
expect() {
    local name
    for name in "${nodes[@]}"; do
        must "$name" 'rm -f /home/billing/checked'
    done
    for name in "${nodes[@]}"; do
        within 120 "$name" "program=$1 generation=$generation count=${#nodes[@]}"'; set -x
            test "$(basename "$(readlink "/proc/$(pgrep -ox -u consul consul)/exe")")" = $program
            test "$(systemctl is-active consul requires bindsto partof registry | xargs)" = "active active active active inactive"
            systemctl is-enabled consul
            test -e /home/billing/checked
            key=localhost:8500/v1/kv/generation?raw
            test "$(curl -s -H "X-Consul-Token: $(<node-token)" $key)" = $generation
            test "$(curl -s -o /dev/null -w "%{http_code}" $key)" = 403
            test "$(curl -s -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" localhost:8500/v1/health/service/billing?passing | jq length)" = $count'
    done
    must package-s3 'systemctl show -p Description consul | grep Site'
    # The command fails if any agent reports a warning.
    [[ $1 == consul ]] || within 120 $first 'registry status'
    generation+=1
    within 60 $first "consul kv put generation $generation"
    say "migration: $2: ok"
}

# Runs the script $1 on all nodes, and checks that Consul's process, unit, user and files stay as they are.
leaves_consul_alone() {
    local state='{ systemctl show -p MainPID -p UnitFileState consul; getent passwd consul; id consul
        stat -c "%n %a %U:%G" /opt/consul /etc/consul.d{,/*}; cat /etc/consul.d/*; }'
    everywhere "$state >before; $1; $state | diff before -"
}

prepare_nodes() {
    local name lines
    for name in "${servers[@]}"; do
        must "$name" 'echo "acl { tokens { master = \"$CONSUL_HTTP_TOKEN\" } }" >/etc/consul.d/management.hcl'
    done
    everywhere "$(block 'validate -from-consul')"
    must $first 'mkdir -p /etc/consul; echo {} >/etc/consul/config.json'
    everywhere "$(block 'cp -aH')"
    must $first 'ls /var/backups/consul/*/{consul/config.json,consul.d/consul.hcl}'
    must $first "$(block 'save before.snap')"
    # The second column of the guide's table has the lines that a unit may need.
    lines=$(sed -nE '/^### Check the unit/,/^###/s/^\|[^|]*\| `([^`]*)`.*/\1/p' "$migration_page")
    for name in download-c1 package-s3; do
        must "$name" "printf '[Service]\n%s\n' '$lines' >override.conf
            install -D -m 644 -t /etc/systemd/system/consul.service.d override.conf; systemctl daemon-reload"
    done
    everywhere "$(block RequiredBy) | cut -d = -f 2 >dependents"
    for name in package-{s2,s3,c2}; do must "$name" "$(block 'apt download')"; done
}

# Runs the block $1 on each of the hosts $3... that has a download, and the block $2 on the others.
replace_executable() {
    local name
    for name in "${@:3}"; do
        if [[ $name == download-* ]]; then must "$name" "$(block "$1")"; else must "$name" "$(block "$2")"; fi
    done
}

switch_nodes() {
    replace_executable 'mv $consul $consul.saved' 'apt install ./registry-as-consul' "$@"
}

start_dependent_units() {
    everywhere "$(block DEPENDENT_UNITS | sed 's/DEPENDENT_UNITS/$(<dependents)/')"
}

# Writes the drop-in on the hosts $1...
write_drop_in() {
    local name
    for name; do
        must "$name" "$(block ExecStartPre | sed '/^consul=/s/=.*/=$(command -v consul)/')"
    done
}

# Runs the script $2, which installs Consul, on the host $1. Checks that the unit then fails, and logs the reason.
expect_blocked_start() {
    must "$1" "$2"'
        cmp consul "$(command -v consul)"
        date "+%F %T" >since
        if systemctl restart consul; then exit 1; fi
        ! pgrep -f "^[^ ]*consul agent"'
    within 30 "$1" 'ls "$(journalctl -u consul -t consul -p err --since "$(<since)" | grep -om 1 "/etc/.*\.conf")"'
}

# Suspends the templates and watches on the hosts $1...
suspend_watches() {
    local name
    for name; do
        must "$name" "$(block 'stop WATCH_UNITS' | sed s/WATCH_UNITS/template/)"
        must "$name" "$(block WATCH_FILES | sed s,WATCH_FILES,/etc/consul.d/watches.hcl,)"
        must "$name" 'rm -f /home/billing/watched'
    done
}

# Checks that the templates and watches on the hosts $1... are still suspended, and resumes them.
resume_watches() {
    local name
    for name; do
        within 180 "$name" "consul acl token read -self
            $(block -passingonly | sed s/SERVICE/billing/) | wc -l | grep -x ${#nodes[@]}"
        must "$name" 'test ! -e /home/billing/watched; ! systemctl is-active template'
        must "$name" "$(block 'mv /var/backups/consul/watches')"
        must "$name" "$(block 'start WATCH_UNITS' | sed s/WATCH_UNITS/template/)"
        within 120 "$name" 'ls /home/billing/watched; systemctl is-active template'
    done
}

switch_site() {
    suspend_watches "${servers[@]}"
    must $first "$(block 'save consul.snap')"
    switch_nodes "${servers[@]}"
    must $first "timeout 120 bash -c $(printf %q "$(block status/leader)")"
    must $first "$(block 'restore consul.snap')"
    switch_nodes "${clients[@]}"
    everywhere '! systemctl is-active requires bindsto partof'
    start_dependent_units
    write_drop_in "${nodes[@]}"
    must download-c1 "$(block Type=notify)"
    within 120 $first "$(block 'registry members')"
    resume_watches "${servers[@]}"
}

reboot_site() {
    local name
    for name in "${nodes[@]}"; do power_off "$name"; done
    for name in "${nodes[@]}"; do boot "$name" "${addresses[$name]}"; done
}

# A node that is not restarted fails the next "expect", because its executable has been deleted.
upgrade_site() {
    local name files
    for name in "${servers[@]}"; do
        must "$name" "echo $upgrade_token >registry-token; sed -i 's/^#REGISTRY_UPGRADE_TOKEN_FILE/REGISTRY_UPGRADE_TOKEN_FILE/' /etc/default/registry"
    done
    for name in "${nodes[@]}"; do
        files=./registry-agent_new.deb
        [[ $name == download-* ]] || files+=' ./registry-as-consul_new.deb'
        cp "$work"/*_new.deb "$work/$name/root/srv"
        must "$name" "unset CONSUL_HTTP_TOKEN; cd /srv; apt install $files
            for name in agent as-consul; do cp registry-\${name}_new.deb ~/registry-\${name}_*.deb; done"
        within 120 "$name" "$leader"
    done
}

# A forgotten step replaces the link on one host, and writes through the link on another.
overwrite_and_repair_executables() {
    must $first 'install consul /usr/local/bin/consul'
    must download-c1 'cp consul /usr/local/bin/consul; chown consul /usr/local/bin/consul; chmod 700 /usr/local/bin/consul'
    within 120 $first 'journalctl -u registry -u consul | grep "has been replaced"'
    within 120 package-s2 'registry status >status || cat status
        test "$(grep -c "/usr/local/bin/consul has been replaced" status)" = 2; ! grep disable status'
    must download-c1 "$(block 'apt reinstall')"
    must download-c1 'test "$(stat -Lc "%a %U" /usr/local/bin/consul)" = "755 root"'
    must $first "$(block 'ln -sf /usr/bin/registry /usr/local')"
    must $first 'consul version | grep ^registry'
    # Repeating the switch keeps the saved executable.
    must $first 'ls -i /usr/local/bin/consul.saved >before'
    switch_nodes $first
    must $first 'ls -i /usr/local/bin/consul.saved | diff before -'
    start_dependent_units
}

# An old playbook installs Consul and restarts the unit in the same run.
reinstall_consul_and_repair() {
    expect_blocked_start $first 'install consul /usr/local/bin/consul'
    must $first "$(block 'ln -sf /usr/bin/registry /usr/local'; block reset-failed)"
    # This unit discards its output. It has Type=notify, so the API responds as soon as the restart returns.
    expect_blocked_start download-c1 'cp consul /usr/local/bin/consul'
    must download-c1 "$(block 'apt reinstall'; block reset-failed) && curl -s localhost:8500"
    expect_blocked_start package-c2 'apt install consul=1.0; dpkg --purge registry-as-consul registry-agent'
    must package-c2 "$(block 'apt install ./registry-agent')"
    switch_nodes package-c2
    start_dependent_units
}

roll_back_site() {
    local move_aside name
    move_aside=$(block aside=)
    for name in "${nodes[@]}"; do
        ! on_host "$name" "$move_aside" >"$work/last" 2>&1 || die "$name: the rollback moved a live database"
    done
    must $first 'echo "ui_config { enabled = true }" >/etc/consul.d/new.hcl'
    must $first "$(block 'saved validate') 2>&1 | grep ui_config; rm /etc/consul.d/new.hcl"
    must $first "$(block 'saved validate')"
    suspend_watches "${nodes[@]}"
    must $first "$(block -format=consul)"
    for name in "${servers[@]}"; do must "$name" "$(block remote.keyring)"; done
    everywhere "$(block 'rm -f /etc/systemd')"
    must download-c1 'systemctl show -p Type consul | grep -x Type=simple'
    replace_executable 'mv $consul.saved $consul' 'apt install /var/backups' "${nodes[@]}"
    within 120 $first "$leader && consul acl token read -self"
    must $first "$(block 'restore back.snap')"
    start_dependent_units
    within 60 $first "$(block 'consul catalog services')"
    resume_watches "${nodes[@]}"
    # A link that the agent's user has placed must not expose a file of root.
    must download-c1 'touch diverged; ln -sT /root /opt/consul/raft'
    everywhere "$move_aside"
    must download-c1 'rm diverged /opt/consul/raft'
}

add_new_host() {
    boot_node download-c3
    create_node_token download-c3
    must download-c3 "$(block '|| ln -s ')"
    must download-c3 'runuser -u nobody -- ls /etc/consul.d'
    write_drop_in download-c3
    must download-c3 ./provision.sh
    nodes+=(download-c3)
}

part_migration() {
    local name
    for name in "${!pids[@]}"; do power_off "$name"; done
    next_version registry-agent
    next_version registry-as-consul
    start_consul_site
    expect consul provision

    # The second installation runs the package scripts of an upgrade.
    leaves_consul_alone "$(block 'apt install ./registry-agent'); dpkg -i registry-agent_*.deb"
    ! on_host $first "$(block ExecStartPre)" || die "the drop-in was written on a host that still runs Consul"
    prepare_nodes
    must package-s3 "$(block reenable)"
    switch_site
    expect java switch
    everywhere ./provision.sh
    expect java 'provision again'
    reboot_site
    expect java reboot
    upgrade_site
    expect java upgrade
    overwrite_and_repair_executables
    expect java repair
    reinstall_consul_and_repair
    expect java 'blocked start'

    roll_back_site
    expect consul 'roll back'
    leaves_consul_alone 'dpkg --purge registry-as-consul registry-agent; apt install ./registry-agent_*.deb'
    reboot_site
    expect consul 'reboot after the rollback'
    prepare_nodes
    switch_site
    expect java 'switch again'
    add_new_host
    expect java 'new host'
    must download-c3 'apt remove registry-agent; ! pgrep -u consul'
    expect_blocked_start download-c3 'rm /usr/local/bin/consul; install consul /usr/local/bin'

    # MigrationGuideIT runs these two blocks.
    { block 'members -wan'; block 'restore /opt/consul'; } >/dev/null
    # part_dnf runs these blocks.
    { block 'dnf download'; block 'dnf swap consul'; block 'dnf swap registry'; } >/dev/null
    grep -n '^ *```sh' "${migration_pages[@]}" | cut -d : -f 1,2 | sort | diff - <(sort -u "$work/used") \
        || die "the blocks at these lines of the migration guides were not run"
    say 'migration: ok'
}
