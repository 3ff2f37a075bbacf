# Builds the RPM packages from the directory trees that dev/release/packages.sh prepares.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _buildhost localhost
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
%global _binary_payload w9.zstdio
%global saved_user /run/registry-as-consul.user
%global consul_files /etc/consul.d/consul.hcl /etc/consul.d/consul.env

Name: registry
Version: %{package_version}
Release: 1
Summary: Consul-compatible service registry
License: Apache-2.0
AutoReqProv: no

%description
Sources of registry-agent, registry-haproxy and registry-as-consul.

%package -n registry-agent
Summary: Consul-compatible service registry
AutoReqProv: no
Requires: glibc >= %{glibc}, libstdc++, libgcc
Requires(pre): shadow-utils
Suggests: registry-haproxy
%description -n registry-agent
An agent on each host checks the health of local services. Servers replicate the service catalog, which clients query over HTTP
and DNS. The registry also provides a key-value store, sessions and locks. The package includes a Java runtime.

%package -n registry-haproxy
Summary: Controller that keeps HAProxy in sync with the service registry
AutoReqProv: no
Requires: registry-agent >= 0.9.0~
Recommends: haproxy
%description -n registry-haproxy
Generates the HAProxy configuration from the healthy instances of your services. Most changes are applied through the HAProxy
Runtime API and need no reload.

%package -n registry-as-consul
Summary: consul command and service for registry
BuildArch: noarch
AutoReqProv: no
Requires: registry-agent >= 0.9.0~
Requires(posttrans): shadow-utils
Requires(preun): registry-agent
Conflicts: consul
%description -n registry-as-consul
Provides /usr/bin/consul and consul.service, so that existing scripts and systemd units work unchanged.

%install
for package in registry-agent registry-haproxy registry-as-consul; do
    cp -a %{trees}/$package/. %{buildroot}
done

%files -n registry-agent -f %{trees}/registry-agent.files

%files -n registry-haproxy -f %{trees}/registry-haproxy.files

%files -n registry-as-consul -f %{trees}/registry-as-consul.files

%pre -n registry-agent
getent group registry >/dev/null || groupadd --system registry
getent passwd registry >/dev/null || useradd --system --gid registry --home-dir /var/lib/registry --shell /sbin/nologin \
    --comment "registry agent" registry

%post -n registry-agent
if [ $1 = 1 ]; then
    # The directory will contain keys and tokens. It is not part of the package, because the owner and mode of an
    # existing directory must not change: Consul may still be using it.
    [ -e /etc/consul.d ] || install -d -m 750 -g registry /etc/consul.d
    echo "registry: to configure the agent, run \"registry setup\". See /usr/share/doc/registry-agent/docs/getting-started/cluster.md"
    echo "registry: to replace Consul instead, see /usr/share/doc/registry-agent/docs/guides/migrate-from-consul.md"
fi
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
fi

%posttrans -n registry-agent
if [ -d /run/systemd/system ]; then
    # Restart the agent if it is running, so that it uses the new version.
    /usr/lib/registry/bin/restart-service || :
fi

%preun -n registry-agent
if [ $1 = 0 ] && [ -d /run/systemd/system ]; then
    systemctl --quiet disable --now registry.service || :
    if /usr/lib/registry/bin/runs-registry consul; then
        systemctl stop consul.service || :
    fi
fi

%preun -n registry-haproxy
if [ $1 = 0 ] && [ -d /run/systemd/system ]; then
    systemctl --quiet disable --now registry-haproxy.service || :
fi

%posttrans -n registry-haproxy
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
    /usr/lib/registry-haproxy/bin/restart-service || :
fi

%pre -n registry-as-consul
# "dnf swap" removes HashiCorp's package after this scriptlet. That deletes the user consul, deletes the unedited
# configuration files, and renames the edited ones. Save all of them for the posttrans scriptlet.
if [ $1 = 1 ] && user=$(getent passwd consul); then
    echo "$user:$(id -G consul | tr ' ' , | cut -s -d , -f 2-)" >%{saved_user}
    for file in %{consul_files}; do
        # The user can own the directory, so follow no symbolic links. A hard link keeps all attributes.
        [ ! -e $file ] || ln -fPT $file $file.registry-save || :
    done
fi

%posttrans -n registry-as-consul
if [ -e %{saved_user} ]; then
    IFS=: read -r _ _ uid gid comment home shell groups <%{saved_user}
    if ! getent passwd consul >/dev/null; then
        getent group "$gid" >/dev/null || groupadd --system --gid "$gid" consul
        useradd --system --uid "$uid" --gid "$gid" --home-dir "$home" --shell "$shell" --comment "$comment" consul
        # This is a separate step, so that the user keeps its IDs even if a group cannot be resolved.
        usermod --groups "$groups" consul
    fi
    for file in %{consul_files}; do
        [ -e $file ] || [ ! -e $file.registry-save ] || mv -T $file.registry-save $file || exit
        [ ! $file.rpmsave -ef $file ] || rm $file.rpmsave
        rm -f $file.registry-save
    done
    rm %{saved_user}
fi
# Configurations for HashiCorp's package expect this user and directory. An existing one may hold Consul's data.
if ! getent passwd consul >/dev/null; then
    getent group consul >/dev/null || groupadd --system consul
    # The home is not the data directory, because "userdel --remove" deletes it.
    useradd --system --gid consul --home-dir /home/consul --shell /sbin/nologin --comment "registry agent" consul
fi
[ -e /opt/consul ] || [ -L /opt/consul ] || install -d -m 700 -o consul -g "$(id -g consul)" /opt/consul
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || :
fi

%preun -n registry-as-consul
if [ $1 = 0 ] && [ -d /run/systemd/system ] && /usr/lib/registry/bin/runs-registry consul; then
    systemctl --quiet disable --now consul.service || :
fi
