# shellcheck shell=bash
# The part "dnf" of dev/test/packages-test.sh, which sources this file after part.sh. It follows the migration guide's
# commands for RPM-based systems on a single server with a real Consul.
# shellcheck disable=SC2154 # The test script sets $packages and $work.

start_consul_with_dnf() {
    local root=$work/dnf/root
    boot dnf 10.0.0.27
    dev/test/migration/consul-package.sh "$work/rpmbuild" 1.0 "$CONSUL"
    rpmbuild -bb --quiet --define "_topdir $work/rpmbuild" --define "_rpmdir $root/srv" \
        --define "deb $work/rpmbuild/consul_1.0_all.deb" dev/test/migration/consul.spec
    cp "$packages"/*.rpm "$root/root"
    cp "$CONSUL" "$root/root/consul"
    must dnf 'apt install --no-install-recommends createrepo-c dnf dnf-plugins-core rpm
        createrepo_c /srv
        printf "%s\n" "[main]" assumeyes=1 "[site]" baseurl=file:///srv >/etc/dnf/dnf.conf
        # With this range, which RHEL uses, useradd does not reuse the ID of a deleted user.
        printf "%s 201\n" SYS_UID_MIN SYS_GID_MIN >>/etc/login.defs
        dnf --releasever 9 install base-system consul
        echo "server = true bootstrap_expect = 1 performance { raft_multiplier = 1 }" >/etc/consul.d/server.hcl
        chown consul: /etc/consul.d/server.hcl
        systemctl enable --now consul'
    within 120 dnf 'consul kv put color blue'
}

# Runs the script $2, and checks that it keeps the user and the configuration, and that the program $1 serves the data.
keeps_user_and_files() {
    local state='{ getent passwd consul; id consul; grep consul /etc/group | sort
        find /etc/consul.d -type f ! -name "*.rpmnew" -printf "%p %m %U:%G\n" -exec sha256sum {} + | sort; }'
    must dnf "$state >before"
    must dnf "$2"
    ! grep -i 'scriptlet failed' "$work/last" || die "dnf: $(cat "$work/last")"
    must dnf "$state | diff before -; systemctl is-enabled consul"
    within 120 dnf "readlink /proc/\$(pgrep -ox -u consul consul)/exe | grep '/$1\$'
        curl -s localhost:8500/v1/kv/color?raw | grep -x blue"
}

part_dnf() {
    start_consul_with_dnf
    must dnf "dnf install ./registry-agent-*.rpm; $(block 'cp -aH'; block 'dnf download')"

    say 'dnf: the switch keeps unedited files'
    keeps_user_and_files java "$(block 'dnf swap consul')"
    write_drop_in dnf
    expect_blocked_start dnf 'dnf install --allowerasing consul'

    say 'dnf: the switch keeps edited files and supplementary groups'
    must dnf 'usermod -aG adm,disk consul
        echo SITE=north >/etc/consul.d/consul.env
        echo "log_level = \"warn\"" >>/etc/consul.d/consul.hcl
        chmod 600 /etc/consul.d/consul.hcl'
    keeps_user_and_files java "$(block 'dnf swap consul')"
    must dnf 'grep -zx SITE=north "/proc/$(systemctl show -p MainPID --value consul)/environ"'

    # A reinstallation runs the scriptlets of an upgrade.
    say 'dnf: an upgrade restores neither a removed file nor a removed group'
    must dnf 'mv /etc/consul.d/consul.env{,.rpmsave}; gpasswd -d consul disk'
    keeps_user_and_files java 'dnf reinstall ./registry-agent-*.rpm ./registry-as-consul-*.rpm'
    must dnf 'mv /etc/consul.d/consul.env{.rpmsave,}'

    say 'dnf: the rollback keeps the files, and restores the unit'
    keeps_user_and_files consul "$(block 'rm -f /etc/systemd'; block 'dnf swap registry')"
    must dnf 'systemctl show -p Type consul | grep -x Type=simple'
    power_off dnf
    say 'dnf: ok'
}
