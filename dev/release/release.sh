#!/bin/sh
# Collects the release artifacts in target/release, from target/dist, target/packages and $1, the distribution with a
# Java runtime. Fails if an artifact is missing. Requires jq and sha256sum.
set -eu

home=$1 out=target/release
version=$(sh dev/build/version.sh)
machine=$(uname -m)

commit=$(git rev-parse --short=10 HEAD)
if ! grep -q "^registry .*+$commit" "$home/lib/version.txt"; then
    echo "target/registry was not built from commit $commit: $(sed -n 3p "$home/lib/version.txt")" >&2
    exit 1
fi

rm -rf "$out"
mkdir -p "$out"
for package in registry-agent registry-haproxy registry-as-consul; do
    cp -p target/packages/"$package"_*.deb "$out"
    cp -p target/packages/"$package"-[0-9]*.rpm "$out" || { echo "RPM packages require rpmbuild (Debian: apt install rpm)" >&2; exit 1; }
done
cp -p "target/dist/registry-$version.tar.gz" "target/dist/registry-$version-linux-$machine.tar.gz" LICENSE "$out"
{
    cat deploy/packages/copyright
    printf '\n\nEclipse Public License 2.0\n\n'
    cat deploy/packages/EPL-2.0.md
} >"$out/THIRD-PARTY-LICENSES"

# Merge the SBOMs of both programs.
jq -s '
    .[0] * {
        components: ([.[].components[]] | unique_by(."bom-ref")),
        dependencies: ([.[].dependencies[]] | unique_by(.ref))
    }' "$home/lib/registry-cli.cdx.json" "$home/lib/registry-haproxy.cdx.json" >"$out/registry-$version.cdx.json"

(cd "$out" && sha256sum -- * >SHA256SUMS)
ls -l "$out"
