#!/bin/sh
# Makes sure that the programs of `make verify` are installed. As root on a system with apt, the script installs
# the missing programs. Otherwise it prints the command that installs them and exits with status 1.
# With the argument "soak", it includes the programs that only `make soak` needs.
set -eu
PATH=$PATH:/usr/sbin:/sbin

# Each entry is PROGRAM=DEBIAN_PACKAGE. PROGRAM is a command or the absolute path of a file.
required='
    /usr/bin/kill=procps
    /usr/include/dlfcn.h=libc6-dev
    cc=gcc
    certbot=certbot
    chromium=chromium
    curl=curl
    dig=bind9-dnsutils
    fish=fish
    haproxy=haproxy
    ip=iproute2
    jq=jq
    mkfs.ext4=e2fsprogs
    nft=nftables
    openssl=openssl
    pebble=pebble
    prometheus=prometheus
    python3=python3
    script=bsdutils
    systemd-analyze=systemd
    zsh=zsh
'
# Debian 12 ships promtool in the prometheus package. Later releases package it separately.
if grep -qs '^12' /etc/debian_version; then
    required="$required promtool=prometheus"
else
    required="$required promtool=promtool"
fi
if [ "${1:-}" = soak ]; then
    required="$required
        patroni=patroni
        /usr/lib/postgresql=postgresql
        /usr/lib/python3/dist-packages/consul=python3-consul
    "
fi

programs=
packages=
for entry in $required; do
    if ! command -v "${entry%=*}" >/dev/null && [ ! -e "/${entry%=*}" ]; then
        programs="$programs ${entry%=*}"
        packages="$packages ${entry#*=}"
    fi
done
[ -n "$packages" ] || exit 0

if ! command -v apt-get >/dev/null; then
    echo "The tests need programs that are not installed:$programs" >&2
    echo "Install them with your package manager. The Debian packages are:$packages" >&2
    exit 1
fi
if [ "$(id -u)" != 0 ]; then
    echo "The tests need programs that are not installed:$programs" >&2
    echo "Install them with this command:" >&2
    echo "  sudo apt-get update && sudo apt-get install -y --no-install-recommends$packages" >&2
    exit 1
fi

echo "Installing the packages that the tests need:$packages"
apt-get -qq update
# RUNLEVEL=1 prevents the packages from starting their services.
# shellcheck disable=SC2086
DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 apt-get -qq install -y --no-install-recommends $packages >/dev/null
