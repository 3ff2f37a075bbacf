#!/bin/sh
# Makes packages of the distribution with a Java runtime $1 in target/packages: registry-agent, registry-haproxy and registry-as-consul, as .deb, and as .rpm
# if rpmbuild is there. Wants JAVA_HOME and dpkg-deb. For the platform of that JDK. Equal sources give equal packages, but for the start-up
# caches (AOT=no leaves them out). XZ_LEVEL (1) is how hard the .deb is compressed.
set -eu
umask 022

out=target/packages
home=$(cd "$1" && pwd)
maintainer='registry developers <registry@registry.invalid>'
version=$(sh dev/version.sh)
SOURCE_DATE_EPOCH=$(sh dev/version.sh time)
export SOURCE_DATE_EPOCH

rm -rf "$out"
mkdir -p "$out"
if [ "${AOT-}" != no ] && ! [ -e "$home/lib/server.aot" ]; then
    echo "the start-up caches are missing, see above: try again, or add AOT=no for packages without them" >&2
    exit 1
fi

# The jars that the manifest of the jar $1 names, and itself.
jars_of() {
    (cd "$out" && "$JAVA_HOME/bin/jar" --extract --file "$home/lib/$1" META-INF/MANIFEST.MF)
    tr -d '\r' <"$out/META-INF/MANIFEST.MF" | sed -e ':a' -e 'N;$!ba' -e 's/\n //g' | sed -n 's/^Class-Path: //p' | tr ' ' '\n'
    echo "$1"
    rm -r "$out/META-INF"
}

# Copies the list of the libraries of the module $1 to $2. Maven makes none while it is offline.
libraries() {
    [ ! -e "$home/lib/$1.cdx.json" ] || cp -p "$home/lib/$1.cdx.json" "$2"
}

# Copies the files in lib that both launchers use to the directory $1: all except jars, AOT caches and library lists.
launcher_files() {
    find "$home/lib" -maxdepth 1 -type f ! -name '.*' ! -name '*.jar' ! -name '*.aot*' ! -name '*.cdx.json' -exec cp -p {} "$1" \;
}

# A unit of the tarball, for programs in /usr/bin. $2 is the program's manual page.
unit() {
    sed -e '1,/^\[Unit\]/{/^#/d}' -e 's,/opt/registry/bin/,/usr/bin/,' -e "s,^Documentation=.*,Documentation=man:$2(1)," \
        "$home/etc/systemd/$1.service"
}

# The page $2 or the completion of the class $3 in the jar $1.
page() {
    "$home/runtime/bin/java" -XX:TieredStopAtLevel=1 -cp "$home/lib/$1" "$3" "$2"
}

lib=usr/lib/registry
units=usr/lib/systemd/system
completions=usr/share/bash-completion/completions
agent=$out/registry-agent
haproxy=$out/registry-haproxy
consul=$out/registry-as-consul

mkdir -p "$agent/usr/bin" "$agent/$units" "$agent/$completions" "$agent/usr/share/man/man1" "$agent/etc/consul.d" "$agent/$lib/lib"
cp -R packages/agent/. "$agent"
cp "$home/etc/registry.hcl" "$agent/etc"
cp -p "$home/bin/registry" "$agent/$lib/bin"
cp -Rp "$home/runtime" "$agent/$lib"
cp -Rp "$home/lib/native" "$agent/$lib/lib"
launcher_files "$agent/$lib/lib"
libraries registry-cli "$agent/$lib/lib"
# Without the cache for client agents alone, which would be a quarter of the package.
find "$home/lib" -name '*.aot*' ! -name 'client.*' -exec cp -p {} "$agent/$lib/lib" \;
for jar in $(jars_of registry-cli.jar); do
    cp -p "$home/lib/$jar" "$agent/$lib/lib"
done
ln -s ../lib/registry/bin/registry "$agent/usr/bin/registry"
unit registry registry >"$agent/$units/registry.service"
page registry-cli.jar completion registry.cli.ManualPages >"$agent/$completions/registry"
page registry-cli.jar man registry.cli.ManualPages | gzip -9n >"$agent/usr/share/man/man1/registry.1.gz"

# With jars of its own, so that each of the two packages can be upgraded alone; the runtime is the agent's.
mkdir -p "$haproxy/usr/bin" "$haproxy/$units" "$haproxy/$completions" "$haproxy/usr/share/man/man1" "$haproxy/etc" "$haproxy/$lib-haproxy/bin" \
    "$haproxy/$lib-haproxy/lib"
cp "$home/etc/registry-haproxy.yaml" "$haproxy/etc"
cp -p "$home/bin/registry-haproxy" "$haproxy/$lib-haproxy/bin"
launcher_files "$haproxy/$lib-haproxy/lib"
libraries registry-haproxy "$haproxy/$lib-haproxy/lib"
for jar in $(jars_of registry-haproxy.jar); do
    cp -p "$home/lib/$jar" "$haproxy/$lib-haproxy/lib"
done
ln -s ../registry/runtime "$haproxy/$lib-haproxy/runtime"
ln -s ../lib/registry-haproxy/bin/registry-haproxy "$haproxy/usr/bin/registry-haproxy"
unit registry-haproxy registry-haproxy >"$haproxy/$units/registry-haproxy.service"
page registry-haproxy.jar completion registry.haproxy.ManualPages >"$haproxy/$completions/registry-haproxy"
page registry-haproxy.jar man registry.haproxy.ManualPages | gzip -9n >"$haproxy/usr/share/man/man1/registry-haproxy.1.gz"

mkdir -p "$consul/usr/bin" "$consul/$units" "$consul/$completions" "$consul/usr/share/man/man1"
ln -s registry "$consul/usr/bin/consul"
ln -s registry "$consul/$completions/consul"
ln -s registry.1.gz "$consul/usr/share/man/man1/consul.1.gz"
sed -e 's,/usr/bin/registry,/usr/bin/consul,' -e 's,^Description=.*,Description=registry agent in the place of Consul,' \
    -e '/^\[Unit\]/a Conflicts=registry.service' "$agent/$units/registry.service" >"$consul/$units/consul.service"

for package in registry-agent registry-haproxy registry-as-consul; do
    doc=$out/$package/usr/share/doc/$package
    mkdir -p "$doc"
    cp packages/copyright packages/EPL-2.0.md "$doc"
    printf '%s (%s) unstable; urgency=medium\n\n  * See CHANGELOG.md of registry-agent.\n\n -- %s  %s\n' "$package" "$version" \
        "$maintainer" "$(LC_ALL=C date -u -d "@$SOURCE_DATE_EPOCH" '+%a, %d %b %Y %H:%M:%S +0000')" | gzip -9n >"$doc/changelog.gz"
done
cp -R README.md CHANGELOG.md docs "$agent/usr/share/doc/registry-agent"
cp -R "$home/etc" "$agent/usr/share/doc/registry-agent/examples"
rm -r "$agent/usr/share/doc/registry-agent/examples/systemd"

# $1 is the package, the rest the lines of its control file that are its own.
deb() {
    package=$1 tree=$out/$1
    shift
    chmod -R u=rwX,go=rX "$tree"
    # This file can contain an ACL token. The .rpm is built from the same tree.
    [ "$package" != registry-haproxy ] || chmod 600 "$tree/etc/registry-haproxy.yaml"
    mkdir "$tree/DEBIAN"
    for script in postinst prerm postrm; do
        install -m 755 "packages/deb/$package.$script" "$tree/DEBIAN/$script"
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

deb registry-agent "Architecture: $(dpkg --print-architecture)" 'Depends: adduser, libc6 (>= 2.17), libgcc-s1, libstdc++6' 'Suggests: registry-haproxy' \
    'Description: service registry with the API of Consul' \
    ' An agent on each machine checks the services there; servers agree on a' \
    ' catalog of all of them, which is asked over HTTP and DNS. It also keeps keys' \
    ' and values, sessions and locks. The package brings the Java runtime that it' \
    ' needs.'
deb registry-haproxy 'Architecture: all' 'Depends: registry-agent (>= 0.9.0~)' 'Recommends: haproxy' \
    'Description: keeps HAProxy in step with the services of a registry' \
    ' It writes the configuration of HAProxy from the healthy instances of your' \
    ' services and changes the running HAProxy through its sockets, with few' \
    ' reloads.'
deb registry-as-consul 'Architecture: all' 'Depends: registry-agent (>= 0.9.0~)' 'Provides: consul' 'Conflicts: consul' 'Replaces: consul' \
    'Description: registry under the name consul' \
    ' Scripts and units that call consul go on as they are: the package brings' \
    ' /usr/bin/consul and consul.service.'

if command -v rpmbuild >/dev/null; then
    for package in registry-agent registry-haproxy registry-as-consul; do
        {
            (cd "$out/$package" && find . -type f -o -type l) | LC_ALL=C sort \
                | sed -e 's,^\.,,' -e 's,^/etc/,%config(noreplace) /etc/,' -e 's,^/usr/share/doc/,%doc &,'
            # Only what belongs to the package alone.
            (cd "$out/$package" && find usr/lib/registry* usr/share/doc/registry* -type d) 2>/dev/null | LC_ALL=C sort | sed 's,^,%dir /,'
        } >"$out/$package.files"
    done
    rpmbuild -bb --quiet --define "_topdir $PWD/$out/rpmbuild" --define "_rpmdir $PWD/$out" --define "trees $PWD/$out" \
        --define "package_version $version" packages/registry.spec
    mv "$out/$(uname -m)"/*.rpm "$out"/noarch/*.rpm "$out"
    rm -r "$out/rpmbuild" "${out:?}/$(uname -m)" "$out/noarch" "$out"/*.files
else
    echo "no .rpm: rpmbuild is not installed (Debian: apt install rpm)" >&2
fi
rm -r "$agent" "$haproxy" "$consul"
find "$out" -maxdepth 1 -name '*.deb' -o -name '*.rpm' | sort
