#!/usr/bin/env bash
# Installs the packages that `make test` lacks, or with the argument "haproxy", those that `make run` lacks. If apt has
# no JDK 25, micromamba installs conda-forge's in target/jdk. Installs nothing unless everything is available.
set -u
cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit

has() { command -v "$1" >/dev/null; }

jdk=openjdk-25-jdk-headless
missing=()
sh dev/build/find-jdk.sh >/dev/null 2>&1 || missing+=("$jdk")
for program in python3 curl "$@"; do
    has "$program" || missing+=("$program")
done
((${#missing[@]})) || exit 0

fail() {
    echo "failed to install the missing programs: $1"
    echo "Install them, and run make again:"
    for package in "${missing[@]}"; do
        case $package in
            "$jdk") echo "  JDK 25 or newer: get Temurin from https://adoptium.net and set JAVA_HOME" ;;
            *) echo "  the package $package" ;;
        esac
    done
    exit 1
} >&2

work=$(mktemp -d) || exit
trap 'rm -rf "$work"' EXIT

# The host's package lists may be old or, in a container, absent. A private copy can be downloaded without root.
apt_offers() {
    local private=(-o "Dir::State::Lists=$work" -o "Dir::Cache=$work")
    apt-get --simulate satisfy "$1" && return
    mkdir "$work/partial" && apt-get "${private[@]}" update
    apt-get "${private[@]}" --simulate satisfy "$1"
} </dev/null >/dev/null 2>&1

packages='' conda=()
for package in "${missing[@]}"; do
    if apt_offers "$package"; then
        packages+=" $package"
    elif [[ $package != "$jdk" ]]; then
        fail "no suitable $package is available from apt"
    else
        has micromamba || fail "no JDK 25 is available from apt, and micromamba was not found"
        conda=(micromamba create -y -q -p ./target/jdk --override-channels -c conda-forge openjdk=25)
    fi
done
if [[ $packages == *haproxy* ]]; then
    for service in /etc/init.d/haproxy {/etc,/usr/local/lib,/usr/lib,/lib}/systemd/system/haproxy.service; do
        [[ ! -e $service ]] || fail "$service exists. If HAProxy is already installed, add its directory to PATH"
    done
fi

install="apt-get install -y --no-install-recommends --no-remove$packages"
sudo=()
if [[ $(id -u) != 0 ]]; then
    [[ -t 0 ]] && sudo=(sudo) || sudo=(sudo -n)
fi
as_root() { "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive sh -c "$1" </dev/null; }

print_plan() {
    echo "Some programs are missing. These commands install them:"
    [[ -z $packages ]] || echo "  ${sudo:+sudo }apt-get update && ${sudo:+sudo }$install"
    [[ -z ${conda-} ]] || echo "  ${conda[*]}"
    [[ $packages != *jdk* ]] || echo "This may change the host's default Java."
    [[ $packages != *haproxy* ]] || echo "HAProxy's service will be disabled."
}
if [[ -t 0 ]]; then
    # Write to the terminal even if the output is redirected.
    { print_plan && printf 'Continue? [Y/n] '; } >&0
    read -r reply && [[ ${reply:-y} == [Yy]* ]] || fail "the installation was declined"
else
    print_plan
fi

if [[ -n $packages ]]; then
    as_root true 2>/dev/null || fail "apt needs root, and sudo is missing or denied access"
    # The update fails if any repository is unreachable, even one that is not needed.
    as_root "apt-get -qq update; $install -qq --download-only" || fail "apt could not download the packages"
fi
if [[ -n ${conda-} ]]; then
    trap 'rm -rf "$work" target/jdk' EXIT
    "${conda[@]}" </dev/null || fail "micromamba could not install the JDK"
    trap 'rm -rf "$work"' EXIT
fi
if [[ -n $packages ]]; then
    as_root "$install" >"$work/log" 2>&1
    status=$?
    # The package enables and starts its service. update-rc.d also works without systemd, as in a container.
    [[ $packages != *haproxy* ]] \
        || as_root 'update-rc.d haproxy disable; systemctl disable --now haproxy || service haproxy stop' >/dev/null 2>&1
    ((status == 0)) || fail "apt reported:"$'\n'"$(tail "$work/log")"
fi
# Trust the host's CAs, as Debian's JDKs do. Maven needs them for a private mirror or proxy.
cacerts=/etc/ssl/certs/java/cacerts
[[ -z ${conda-} || ! -r $cacerts ]] || ln -sf "$cacerts" target/jdk/lib/jvm/lib/security/cacerts
