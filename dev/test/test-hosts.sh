# shellcheck shell=bash
# Functions that start and control the test hosts of dev/test/packages-test.sh, which sources this file inside its own
# namespaces. The hosts share the network 10.0.0.0/24, in which the test script has the address 10.0.0.254.
# shellcheck disable=SC2154 # The test script sets $base, $cgroups and $work.

ip link set lo up
ip link add switch type bridge
ip address add 10.0.0.254/24 dev switch
ip link set switch up

declare -A pids=()
finish() {
    local code=$? name
    if ((code)); then
        for name in "${!pids[@]}"; do
            printf '\n--- log of %s:\n' "$name" >&2
            on_host "$name" 'journalctl --no-pager -n 25 -u registry -u consul -u registry-haproxy' >&2 || true
        done
    fi
    # Hide the shell's "Killed" message for each job.
    # shellcheck disable=SC2046 # Each job is an argument.
    { kill -9 "${pids[@]}" $(jobs -p); wait; } 2>/dev/null || true
    for name in "${!pids[@]}"; do
        remove_cgroup "$name" || true
    done
    if ((code)); then
        printf 'packages-test: FAILED\n' >&2
    fi
}
trap finish EXIT

# Waits until all processes of the host $1 have exited, and removes its control group.
remove_cgroup() {
    until grep -qx 'populated 0' "$cgroups/registry-test-$1/cgroup.events"; do sleep 0.05; done
    find "$cgroups/registry-test-$1" -depth -type d -exec rmdir {} +
}

# Mounts a new root file system for the host $1.
root_of() {
    local dir=$work/$1
    mkdir -p "$dir"/{upper,work,root}
    mount -t overlay overlay -o "lowerdir=$base,upperdir=$dir/upper,workdir=$dir/work" "$dir/root"
    cp "${EARLIER:-$packages}"/*.deb "$dir/root/root"
}

# The script that PID 1 of a host runs before it executes systemd.
init='
set -e
root=$1
hostname "$2"
until ip link show eth0 >/dev/null 2>&1; do sleep 0.05; done
ip link set lo up
ip address add "$3/24" dev eth0
ip link set eth0 up
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount -t sysfs -o ro sysfs "$root/sys"
mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
mount -t tmpfs -o mode=755 tmpfs "$root/run"
mount -t tmpfs -o mode=755 tmpfs "$root/dev"
for device in null zero full random urandom tty; do
    touch "$root/dev/$device"
    mount --bind "/dev/$device" "$root/dev/$device"
done
mkdir "$root/dev/pts" "$root/dev/shm"
mount -t devpts -o newinstance,ptmxmode=0666 devpts "$root/dev/pts"
mount -t tmpfs tmpfs "$root/dev/shm"
ln -s pts/ptmx "$root/dev/ptmx"
ln -s /proc/self/fd "$root/dev/fd"
echo "$2" >"$root/etc/hostname"
echo "127.0.0.1 localhost $2" >"$root/etc/hosts"
exec env -i container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin chroot "$root" /lib/systemd/systemd --log-target=console </dev/null
'

# Starts the host $1 with the address $2.
boot() {
    local name=$1 address=$2 cgroup=$cgroups/registry-test-$1 parent
    [[ -d $work/$name/root ]] || root_of "$name"
    mkdir -p "$cgroup"
    (
        echo "$BASHPID" >"$cgroup/cgroup.procs"
        exec unshare --mount --pid --fork --kill-child --cgroup --uts --ipc --net --propagation private \
            bash -c "$init" init "$work/$name/root" "$name" "$address"
    ) >"$work/$name/console" 2>&1 &
    parent=$!
    # The shell would otherwise report each host that is powered off.
    disown
    until pids[$name]=$(pgrep -P "$parent"); do sleep 0.05; done
    ip link add "to-$name" type veth peer name eth0 netns "${pids[$name]}"
    ip link set "to-$name" master switch up
    within 60 "$name" 'systemctl is-system-running | grep -qE "running|degraded"'
}

# Kills the host $1. It keeps its files for the next boot.
power_off() {
    ip link delete "to-$1"
    { kill -9 "${pids[$1]}"; remove_cgroup "$1"; } 2>/dev/null
    unset "pids[$1]"
}

# Runs the script $2 on the host $1, as root in /root, with the variables that documented commands have exported.
# The script runs with "set -e", which ignores a failure before "&&" or after "!" except in the last command.
on_host() {
    nsenter --target "${pids[$1]}" --mount --pid --cgroup --uts --ipc --net --root --wd \
        env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive \
        bash -c "set -e; cd; [ ! -e .exports ] || . ./.exports; $2" </dev/null
}

# Waits at most $1 seconds until the script $3 succeeds on the host $2.
within() {
    local end=$((SECONDS + $1))
    until on_host "$2" "$3" >"$work/last" 2>&1; do
        ((SECONDS < end)) || die "$2: timed out after $1 s: $3: $(tail -n 5 "$work/last")"
        sleep 0.3
    done
}
