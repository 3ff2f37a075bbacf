# A stand-in for HashiCorp's RPM. Like the original, it marks its unit as a configuration file. Its removal stops and
# disables the unit, and deletes the user. The macro "deb" names the output of consul-package.sh, which has the files.
%global __os_install_post %{nil}
%global _build_id_links none
%global _binary_payload w0.ufdio

Name: consul
Version: 1.0
Release: 1
Summary: Stand-in for Consul's package
License: MPL-2.0
AutoReqProv: no
%description

%package -n base-system
Summary: Dependencies that Debian has installed without RPM
Provides: /bin/sh, glibc = 99, libgcc, libstdc++, shadow-utils, system-release(releasever) = 9
%description -n base-system

%install
dpkg-deb --extract %{deb} %{buildroot}
touch %{buildroot}/etc/consul.d/consul.env

%files
/usr/bin/consul
%config(noreplace) /etc/consul.d/consul.*
%config(noreplace) /usr/lib/systemd/system/consul.service

%files -n base-system

%pre
id consul || useradd --system --user-group --shell /bin/false consul

%post
install -d /opt/consul
chown -R consul: /opt/consul /etc/consul.d
systemctl daemon-reload

%preun
[ $1 != 0 ] || systemctl disable --now consul

%postun
[ $1 != 0 ] || userdel consul
