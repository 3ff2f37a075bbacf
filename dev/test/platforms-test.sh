#!/usr/bin/env bash
# Starts a server under QEMU's user emulation, writes a key, restarts the server and reads the key:
#   old-cpu   target/with-runtime/registry and its AOT cache, on an x86-64 CPU without AVX
#   arm64     target/registry, with Debian's Java for ARM64
# Requires an x86-64 host, root, debootstrap and qemu-user-static. The first run downloads the Java runtime.
#   dev/test/platforms-test.sh [PLATFORM...]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
work=$PWD/target/platforms-test
arm_root=$PWD/target/debian-arm64
export PATH=$PATH:/usr/sbin:/sbin

die() {
    printf 'platforms-test: %s\n' "$*" >&2
    exit 1
}

# Unpacks the packages without running their scripts, so that the kernel needs no support for foreign executables.
make_arm_root() {
    local package
    rm -rf "$arm_root.new"
    debootstrap --arch=arm64 --download-only --variant=minbase --include=openjdk-25-jre-headless trixie "$arm_root.new" >"$work/debootstrap.log" \
        || die "debootstrap failed, see $work/debootstrap.log"
    for package in "$arm_root.new"/var/cache/apt/archives/*.deb; do
        dpkg-deb --extract "$package" "$arm_root.new"
    done
    mv "$arm_root.new" "$arm_root"
}

(($#)) || set -- old-cpu arm64
if [[ -z ${PLATFORMS_TEST-} ]]; then
    [[ $(id -u)/$(uname -m) == 0/x86_64 ]] || die "this test requires root on an x86-64 host"
    for program in debootstrap qemu-aarch64-static qemu-x86_64-static; do
        command -v $program >/dev/null || die "$program is not installed (apt install debootstrap qemu-user-static)"
    done
    rm -rf "$work"
    mkdir -p "$work"
    [[ $* != *arm64* || -d $arm_root ]] || make_arm_root
    # The namespaces ensure that all processes and mounts are removed when this script exits.
    PLATFORMS_TEST=1 exec unshare --mount --net --pid --fork --kill-child --mount-proc --propagation private "$0" "$@"
fi
ip link set lo up

# Starts the server from $home, and waits until the request with the curl arguments $2... returns $1.
start_and_await() {
    local expected=$1 end=$((SECONDS + 600))
    shift
    REGISTRY_JAVA=$directory "$home/bin/registry" agent -server -bootstrap-expect=1 -bind=127.0.0.1 -data-dir="$directory/data" >>"$directory/log" 2>&1 &
    until [[ $(curl --silent --noproxy '*' --max-time 60 "$@") == "$expected" ]]; do
        { kill -0 $! && ((SECONDS < end)); } 2>/dev/null || die "$platform: the server has exited or does not respond: $(tail -n 30 "$directory/log")"
        sleep 1
    done
}

for platform; do
    directory=$work/$platform
    mkdir -p "$directory/bin"
    case $platform in
        old-cpu)
            home=$PWD/target/with-runtime/registry
            [[ -e $home/lib/agent.aot ]] || die "$home has no AOT cache. To build it: make packages"
            cp "$home/runtime/release" "$directory"
            # AOTMode=on makes the JVM exit if it cannot use the cache.
            java=(qemu-x86_64-static -cpu Westmere "$home/runtime/bin/java" -XX:AOTMode=on)
            ;;
        arm64)
            home=$PWD/target/registry
            cp -L "$(command -v qemu-aarch64-static)" "$arm_root/qemu"
            for path in /dev /proc /sys "$home" "$directory"; do
                mkdir -p "$arm_root$path"
                mount --rbind "$path" "$arm_root$path"
            done
            java=(chroot "$arm_root" /qemu /usr/lib/jvm/java-25-openjdk-arm64/bin/java)
            ;;
        *) die "unknown platform \"$platform\": expected old-cpu or arm64" ;;
    esac
    printf '#!/bin/bash\nexec %s "$@"\n' "${java[*]@Q}" >"$directory/bin/java"
    chmod +x "$directory/bin/java"

    start_and_await true -X PUT -d blue http://127.0.0.1:8500/v1/kv/color
    kill $!
    wait $! || die "$platform: the server stopped with status $?"
    start_and_await blue 'http://127.0.0.1:8500/v1/kv/color?raw'
    kill $!
    wait $!
    echo "$platform: ok"
done
