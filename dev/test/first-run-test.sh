#!/usr/bin/env bash
# Runs `make run` and `make test` as a new user would: on a minimal Debian 13 that has only make and sudo, from an
# archive of HEAD, in a long path with spaces. Each target gets its own copy of the root file system. Requires root and
# debootstrap. Downloads Debian's packages and Maven's dependencies.
#   dev/test/first-run-test.sh [run] [test]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
export PATH=$PATH:/usr/sbin:/sbin
base=$PWD/target/debian-13
work=$PWD/target/first-run-test
checkout="/home/user/My Projects/$(printf %0109d 0)/registry-main (1)"

die() {
    printf 'first-run-test: %s\n' "$*" >&2
    exit 1
}

# Runs the commands $1 in the checkout. The namespaces remove all processes and mounts afterward.
as_user() {
    unshare --mount --pid --fork --kill-child sh -ec '
        mount --bind "$0" "$0"
        mount -t proc proc "$0/proc"
        mount --rbind /dev "$0/dev"
        mount --rbind /sys "$0/sys"
        chroot --userspec=user:user "$0" env -i -C "$1" HOME=/home/user LANG=C.UTF-8 PATH=/usr/bin bash -ec "$2"
        exit' "$root" "$checkout" "$1" </dev/null
}

(($#)) || set -- run test
[[ $(id -u) == 0 ]] && command -v debootstrap >/dev/null || die "this test requires root and debootstrap"
mkdir -p "$work"
if [[ ! -d $base ]]; then
    rm -rf "$base.new"
    debootstrap --variant=minbase --include=make,sudo trixie "$base.new" >"$work/debootstrap.log" \
        || die "debootstrap failed, see $work/debootstrap.log"
    mv "$base.new" "$base"
fi

for target; do
    [[ $target =~ ^(run|test)$ ]] || die "unknown target \"$target\": expected run or test"
    root=$work/$target
    rm -rf "$root"
    cp -a "$base" "$root"
    # Container images have no package lists.
    rm -rf "$root"/var/lib/apt/lists/*
    cp -L /etc/hosts /etc/resolv.conf "$root/etc"
    [[ ! -d /usr/local/share/ca-certificates ]] || cp -RL /usr/local/share/ca-certificates "$root/usr/local/share"
    chroot "$root" useradd --create-home user
    mkdir -p "$root$checkout"
    git archive HEAD | tar -xC "$root$checkout"
    chroot "$root" chown -R user: /home/user

    [[ $(as_user "make $target" 2>&1) == *"apt needs root"* ]] || die "make $target did not report that it needs root"
    echo 'user ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/user"
    as_user "make $target RUN_SECONDS=1" || die "make $target failed in $root"
    if [[ $target == run ]]; then
        [[ -s $root$checkout/target/registry/lib/agent.aot ]] || die "the build created no AOT cache"
        ! find "$root/etc" -name 'S??haproxy' -o -path '*.wants/haproxy.service' | grep . || die "HAProxy's service is enabled"
        rm "$root/etc/sudoers.d/user"
        as_user 'make run RUN_SECONDS=1' || die "the second make run failed without sudo"
    else
        [[ ! -e $root/usr/sbin/haproxy ]] || die "make test installed HAProxy"
    fi
    echo "make $target: ok"
done
