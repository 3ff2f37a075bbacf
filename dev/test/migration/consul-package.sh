#!/bin/sh
# Adds a stand-in for HashiCorp's package, with the version $2 and the executable $3, to the apt repository in the
# directory $1. Like the original, it stops and disables the unit on removal, and deletes the user on a purge.
set -eu
umask 022
mkdir -p "$1"
cd "$1"
install -D "$3" tree/usr/bin/consul
mkdir -p tree/DEBIAN tree/etc/consul.d tree/usr/lib/systemd/system
echo 'data_dir = "/opt/consul"' >tree/etc/consul.d/consul.hcl
echo /etc/consul.d/consul.hcl >tree/DEBIAN/conffiles
cat >tree/usr/lib/systemd/system/consul.service <<END
[Service]
User=consul
ExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d
KillMode=process
Restart=on-failure
[Install]
WantedBy=multi-user.target
END
cat >tree/DEBIAN/control <<END
Package: consul
Version: $2
Architecture: all
Maintainer: registry developers <registry@registry.invalid>
Description: stand-in for Consul's package
END

script() {
    printf '#!/bin/sh -e\n%s\n' "$2" >"tree/DEBIAN/$1"
    chmod +x "tree/DEBIAN/$1"
}
script preinst 'id consul || useradd --system --user-group consul'
script postinst 'install -d /opt/consul; chown -R consul: /opt/consul /etc/consul.d; systemctl daemon-reload'
script prerm '[ "$1" != remove ] || systemctl disable --now consul'
script postrm '[ "$1" != purge ] || userdel consul'

file=consul_$2_all.deb
dpkg-deb --root-owner-group -Znone --build tree "$file" >/dev/null
{
    cat tree/DEBIAN/control
    printf 'Filename: %s\nSize: %s\nSHA256: %.64s\n\n' "$file" "$(stat -c %s "$file")" "$(sha256sum "$file")"
} >>Packages
rm -r tree
