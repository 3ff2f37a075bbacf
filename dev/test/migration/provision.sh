#!/bin/bash
# The configuration management of the site that part.sh migrates. It knows only Consul, and enforces the user, the
# configuration and the units on every run. The host's name selects its role and its kind of installation.
#   provision.sh install   also installs Consul
#   UNIT_DIR=DIR           writes the site's own consul.service to DIR
set -eu

if [[ $HOSTNAME == package-* ]]; then
    consul=/usr/bin/consul
    [[ ${1-} != install ]] || apt install consul=1.0
else
    consul=/usr/local/bin/consul
    id consul || useradd --system --user-group consul
    if [[ ${1-} == install ]]; then
        install /root/consul $consul
        [[ $HOSTNAME == *-s? ]] || setcap cap_net_bind_service=+ep $consul
    fi
fi

# Neither the check's command nor the file that it writes would be accessible under registry.service.
install -d -m 750 -o consul -g consul /etc/consul.d /opt/consul /home/billing
ln -sf /usr/bin/touch /home/billing/check
cat >/etc/consul.d/consul.hcl <<END
data_dir = "/opt/consul"
encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
retry_join = ["10.0.0.21", "10.0.0.22", "10.0.0.23"]
retry_interval = "1s"
disable_update_check = true
enable_local_script_checks = true
performance { raft_multiplier = 2 }
primary_datacenter = "dc1"
acl {
  enabled = true
  default_policy = "deny"
  tokens { agent = "$(</root/node-token)" }
}
service {
  name = "billing"
  token = "$(</root/node-token)"
  check { args = ["/home/billing/check", "/home/billing/checked"] interval = "2s" }
}
END
case $HOSTNAME in
    *-s?) echo 'server = true bootstrap_expect = 3' ;;
    download-c1) echo 'ports { dns = 53 }' ;;
esac >>/etc/consul.d/consul.hcl
cat >/etc/consul.d/watches.hcl <<END
watches = [{ type = "nodes", args = ["/usr/bin/touch", "/home/billing/watched"] }]
END
chown -R consul:consul /etc/consul.d
chmod 640 /etc/consul.d/consul.hcl

# Writes a unit to the file $1. $2 is its [Unit] section, and the other arguments are its [Service] section.
unit() {
    printf '%s\n' '[Unit]' "$2" '[Service]' "${@:3}" '[Install]' WantedBy=multi-user.target >"$1"
}
consul_unit() {
    unit "${UNIT_DIR:-/etc/systemd/system}/consul.service" 'Description=Site agent' User=consul Restart=on-failure "$@"
}
agent="$consul agent -config-dir=/etc/consul.d"
case $HOSTNAME in
    # The agent is not the main process of this unit.
    download-s1) consul_unit "ExecStart=/bin/sh -c '$agent; exit'" ;;
    package-s3) consul_unit "ExecStart=$agent" MemoryDenyWriteExecute=yes ;;
    download-c?) consul_unit "ExecStart=$agent" StandardOutput=null StandardError=null ;;
esac
for dependency in Requires BindsTo PartOf; do
    unit "/etc/systemd/system/${dependency,,}.service" "$dependency=consul.service"$'\nAfter=consul.service' 'ExecStart=/bin/sleep infinity'
done
# A stand-in for consul-template.
unit /etc/systemd/system/template.service After=consul.service 'ExecStart=/bin/sleep infinity'
systemctl daemon-reload
systemctl enable --now consul requires bindsto partof template
