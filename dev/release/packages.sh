#!/bin/sh
# Builds the packages registry-agent, registry-haproxy and registry-as-consul in target/packages, from the distribution
# with a Java runtime in $1. Always builds .deb files, and also .rpm files if rpmbuild is installed. Requires JAVA_HOME
# and dpkg-deb. The packages are reproducible except for the AOT caches, which AOT=no omits. XZ_LEVEL sets the
# compression level of the .deb files (default: 1).
set -eu
umask 022

out=target/packages
home=$(cd "$1" && pwd)
maintainer=${MAINTAINER:-registry developers <registry@registry.invalid>}
version=$(sh dev/build/version.sh)
SOURCE_DATE_EPOCH=$(sh dev/build/version.sh time)
export SOURCE_DATE_EPOCH

rm -rf "$out"
mkdir -p "$out"
for cache in agent.aot cli.aot haproxy.aot; do
    if [ "${AOT-}" != no ] && ! [ -e "$home/lib/$cache" ]; then
        echo "the AOT cache $cache is missing; see the error above. Try again, or set AOT=no to build packages without caches" >&2
        exit 1
    fi
done

# Starting processes needs glibc 2.28 (ADR 10), and the Java runtime may need more. Debian 13's JDK needs 2.38.
glibc=$({ echo GLIBC_2.28; grep -rhoaE --include='*.so' --include=java 'GLIBC_2\.[0-9]+' "$home"; } \
    | sort --version-sort | sed -n '$s/GLIBC_//p')

# Prints the jar $1 and the jars on its manifest's class path.
jars_of() {
    (cd "$out" && "$JAVA_HOME/bin/jar" --extract --file "$home/lib/$1" META-INF/MANIFEST.MF)
    tr -d '\r' <"$out/META-INF/MANIFEST.MF" | sed -e ':a' -e 'N;$!ba' -e 's/\n //g' | sed -n 's/^Class-Path: //p' | tr ' ' '\n'
    echo "$1"
    rm -r "$out/META-INF"
}

# Copies the SBOM of the module $1 to $2. Maven creates no SBOM in offline mode.
libraries() {
    [ ! -e "$home/lib/$1.cdx.json" ] || cp -p "$home/lib/$1.cdx.json" "$2"
}

# Copies the files that both launchers use to the directory $1. These are the files in lib except jars, AOT caches and SBOMs.
launcher_files() {
    find "$home/lib" -maxdepth 1 -type f ! -name '.*' ! -name '*.jar' ! -name '*.aot*' ! -name '*.cdx.json' -exec cp -p {} "$1" \;
}

# Prints the tarball's systemd unit $1, adapted to programs in /usr/bin. $2 names the manual page.
unit() {
    sed -e '1,/^\[Unit\]/{/^#/d}' -e 's,/opt/registry/bin/,/usr/bin/,' -e "s,^Documentation=.*,Documentation=man:$2(1)," \
        "$home/etc/systemd/$1.service"
}

# Prints a manual page or a completion script by running the class $3 from the jar $1. $2 selects the output, such as man or zsh.
page() {
    "$home/runtime/bin/java" -XX:TieredStopAtLevel=1 -cp "$home/lib/$1" "$3" "$2"
}

lib=usr/lib/registry
example=usr/share/registry-haproxy
units=usr/lib/systemd/system
bash_completions=usr/share/bash-completion/completions
zsh_completions=usr/share/zsh/vendor-completions
fish_completions=usr/share/fish/vendor_completions.d
agent=$out/registry-agent
haproxy=$out/registry-haproxy
consul=$out/registry-as-consul

mkdir -p "$agent/usr/bin" "$agent/$units" "$agent/$bash_completions" "$agent/$zsh_completions" "$agent/$fish_completions" \
    "$agent/usr/share/man/man1" "$agent/$lib/lib"
cp -R deploy/packages/agent/. "$agent"
cp -p "$home/bin/registry" "$agent/$lib/bin"
cp -Rp "$home/runtime" "$agent/$lib"
cp -Rp "$home/lib/native" "$agent/$lib/lib"
launcher_files "$agent/$lib/lib"
libraries registry-cli "$agent/$lib/lib"
find "$home/lib" -name '*.aot*' ! -name 'haproxy.*' -exec cp -p {} "$agent/$lib/lib" \;
for jar in $(jars_of registry-cli.jar); do
    cp -p "$home/lib/$jar" "$agent/$lib/lib"
done
ln -s ../lib/registry/bin/registry "$agent/usr/bin/registry"
unit registry registry >"$agent/$units/registry.service"
page registry-cli.jar bash registry.cli.ManualPages >"$agent/$bash_completions/registry"
page registry-cli.jar zsh registry.cli.ManualPages >"$agent/$zsh_completions/_registry"
page registry-cli.jar fish registry.cli.ManualPages >"$agent/$fish_completions/registry.fish"
page registry-cli.jar man registry.cli.ManualPages | gzip -9n >"$agent/usr/share/man/man1/registry.1.gz"

# The registry-haproxy package has its own copy of the jars, so that it can be upgraded separately. It uses the Java
# runtime of the registry-agent package. Its AOT cache ties it to one architecture.
mkdir -p "$haproxy/usr/bin" "$haproxy/$units" "$haproxy/$bash_completions" "$haproxy/usr/share/man/man1" "$haproxy/$lib-haproxy/bin" \
    "$haproxy/$lib-haproxy/lib" "$haproxy/$example"
cp -R deploy/packages/haproxy/. "$haproxy"
# dpkg would ask which version of a conffile to keep whenever the example changes, so postinst copies it instead.
cp "$home/etc/registry-haproxy.yaml" "$haproxy/$example"
cp -p "$home/bin/registry-haproxy" "$haproxy/$lib-haproxy/bin"
launcher_files "$haproxy/$lib-haproxy/lib"
libraries registry-haproxy "$haproxy/$lib-haproxy/lib"
find "$home/lib" -name 'haproxy.aot*' -exec cp -p {} "$haproxy/$lib-haproxy/lib" \;
for jar in $(jars_of registry-haproxy.jar); do
    cp -p "$home/lib/$jar" "$haproxy/$lib-haproxy/lib"
done
ln -s ../registry/runtime "$haproxy/$lib-haproxy/runtime"
ln -s ../lib/registry-haproxy/bin/registry-haproxy "$haproxy/usr/bin/registry-haproxy"
unit registry-haproxy registry-haproxy >"$haproxy/$units/registry-haproxy.service"
page registry-haproxy.jar completion registry.haproxy.ManualPages >"$haproxy/$bash_completions/registry-haproxy"
page registry-haproxy.jar man registry.haproxy.ManualPages | gzip -9n >"$haproxy/usr/share/man/man1/registry-haproxy.1.gz"

mkdir -p "$consul/usr/bin" "$consul/$units" "$consul/$bash_completions" "$consul/$fish_completions" "$consul/usr/share/man/man1"
ln -s registry "$consul/usr/bin/consul"
ln -s registry "$consul/$bash_completions/consul"
# Zsh needs no link, because the first line of _registry names both commands.
ln -s registry.fish "$consul/$fish_completions/consul.fish"
ln -s registry.1.gz "$consul/usr/share/man/man1/consul.1.gz"
# Like the unit of HashiCorp's package, consul.service runs as consul and has no sandbox.
sed -e 's,/usr/bin/registry,/usr/bin/consul,' -e 's,^Description=.*,Description=registry agent (replaces Consul),' \
    -e 's,^User=.*,User=consul\n# This group can read the /etc/consul.d that registry-agent creates.\nSupplementaryGroups=registry,' \
    -e '/^EnvironmentFile=/a EnvironmentFile=-/etc/consul.d/consul.env' \
    -e '/^StateDirectory/d' -e '/^UMask=/d' -e '/^CapabilityBoundingSet=/,/^$/{/./d}' \
    "$agent/$units/registry.service" >"$consul/$units/consul.service"

for package in registry-agent registry-haproxy registry-as-consul; do
    doc=$out/$package/usr/share/doc/$package
    mkdir -p "$doc"
    cp deploy/packages/copyright deploy/packages/EPL-2.0.md "$doc"
    printf '%s (%s) unstable; urgency=medium\n\n  * See CHANGELOG.md of registry-agent.\n\n -- %s  %s\n' "$package" "$version" \
        "$maintainer" "$(LC_ALL=C date -u -d "@$SOURCE_DATE_EPOCH" '+%a, %d %b %Y %H:%M:%S +0000')" | gzip -9n >"$doc/changelog.gz"
done
cp -R README.md CHANGELOG.md docs "$agent/usr/share/doc/registry-agent"
cp -R "$home/etc" "$agent/usr/share/doc/registry-agent/examples"
# The package installs the units in systemd's directory, so keep only the optional drop-in files as examples.
rm "$agent/usr/share/doc/registry-agent/examples/systemd"/*.service

# Builds the package $1. The other arguments are additional lines of its control file.
deb() {
    package=$1 tree=$out/$1
    shift
    chmod -R u=rwX,go=rX "$tree"
    mkdir "$tree/DEBIAN"
    for script in postinst prerm postrm; do
        install -m 755 "deploy/packages/deb/$package.$script" "$tree/DEBIAN/$script"
    done
    (cd "$tree" && find etc -type f 2>/dev/null | sort | sed 's,^,/,') >"$tree/DEBIAN/conffiles"
    [ -s "$tree/DEBIAN/conffiles" ] || rm "$tree/DEBIAN/conffiles"
    (cd "$tree" && find usr -type f | LC_ALL=C sort | xargs md5sum) >"$tree/DEBIAN/md5sums"
    {
        printf 'Package: %s\nVersion: %s\nMaintainer: %s\nSection: net\nPriority: optional\n' "$package" "$version" "$maintainer"
        printf 'Installed-Size: %s\n' "$(du -sk --exclude=DEBIAN "$tree" | cut -f1)"
        printf '%s\n' "$@"
    } >"$tree/DEBIAN/control"
    find "$tree" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
    dpkg-deb --root-owner-group -Zxz -z"${XZ_LEVEL:-1}" --build "$tree" "$out" >/dev/null
    rm -r "$tree/DEBIAN"
}

deb registry-agent "Architecture: $(dpkg --print-architecture)" "Depends: adduser, libc6 (>= $glibc), libgcc-s1, libstdc++6" 'Suggests: registry-haproxy' \
    'Description: Consul-compatible service registry' \
    ' An agent on each host checks the health of local services. Servers' \
    ' replicate the service catalog, which clients query over HTTP and DNS. The' \
    ' registry also provides a key-value store, sessions and locks. The package' \
    ' includes a Java runtime.'
deb registry-haproxy "Architecture: $(dpkg --print-architecture)" 'Depends: registry-agent (>= 0.9.0~)' 'Recommends: haproxy' \
    'Description: controller that keeps HAProxy in sync with the service registry' \
    ' Generates the HAProxy configuration from the healthy instances of your' \
    ' services. Most changes are applied through the HAProxy Runtime API and' \
    ' need no reload.'
deb registry-as-consul 'Architecture: all' 'Depends: adduser, registry-agent (>= 0.9.0~)' 'Provides: consul' 'Conflicts: consul' 'Replaces: consul' \
    'Description: consul command and service for registry' \
    ' Provides /usr/bin/consul and consul.service, so that existing scripts and' \
    ' systemd units work unchanged.'

if command -v rpmbuild >/dev/null; then
    # Zsh searches a different directory on RPM-based distributions.
    mv "$agent/$zsh_completions" "$agent/usr/share/zsh/site-functions"
    # RPM keeps an edited file without asking. The file can contain an ACL token.
    mkdir "$haproxy/etc"
    install -m 600 "$haproxy/$example/registry-haproxy.yaml" "$haproxy/etc"
    rm -r "${haproxy:?}/$example"
    for package in registry-agent registry-haproxy registry-as-consul; do
        {
            (cd "$out/$package" && find . -type f -o -type l) | LC_ALL=C sort \
                | sed -e 's,^\.,,' -e 's,^/etc/,%config(noreplace) /etc/,' -e 's,^/usr/share/doc/,%doc &,'
            # List only the directories that no other package owns.
            (cd "$out/$package" && find usr/lib/registry* usr/share/doc/registry* -type d) 2>/dev/null | LC_ALL=C sort | sed 's,^,%dir /,'
        } >"$out/$package.files"
    done
    rpmbuild -bb --quiet --define "_topdir $PWD/$out/rpmbuild" --define "_rpmdir $PWD/$out" --define "trees $PWD/$out" \
        --define "glibc $glibc" --define "package_version $version" deploy/packages/registry.spec
    mv "$out/$(uname -m)"/*.rpm "$out"/noarch/*.rpm "$out"
    rm -r "$out/rpmbuild" "${out:?}/$(uname -m)" "$out/noarch" "$out"/*.files
else
    echo "skipping the .rpm packages: rpmbuild is not installed (Debian: apt install rpm)" >&2
fi
rm -r "$agent" "$haproxy" "$consul"
find "$out" -maxdepth 1 -name '*.deb' -o -name '*.rpm' | sort
