#!/bin/sh
# Entry point of the agent image. It accepts the commands and environment variables of Consul's image.
# See docs/reference/images.md.
#
# Start the name of every internal variable with _registry_, so that it cannot overwrite a variable of the container.
set -eu

_registry_data_dir=${CONSUL_DATA_DIR:-/consul/data}
_registry_config_dir=${CONSUL_CONFIG_DIR:-/consul/config}
_registry_uid=${CONSUL_UID:-100}
_registry_gid=${CONSUL_GID:-1000}

fail() {
    printf 'docker-entrypoint: %s\n' "$*" >&2
    exit 1
}

# Prints the first global address of the interface $1, preferring IPv4. $2 is the variable that names the interface.
interface_address() {
    for _registry_family in -4 -6; do
        _registry_address=$(ip -o "$_registry_family" addr show dev "$1" scope global 2>/dev/null | sed -n '1s,.* inet6* \([^ /]*\).*,\1,p')
        if [ -n "$_registry_address" ]; then
            printf '%s\n' "$_registry_address"
            return
        fi
    done
    fail "$2: interface \"$1\" does not exist or has no address"
}

is_subcommand() {
    registry -h | grep -q "^    $1 "
}

# As in Consul's image, CONSUL_DISABLE_PERM_MGMT takes effect when it is set, even to an empty value.
should_drop_privileges() {
    [ "$(id -u)" = 0 ] && [ -z "${CONSUL_DISABLE_PERM_MGMT+set}" ]
}

as_unprivileged_user() {
    setpriv --reuid "$_registry_uid" --regid "$_registry_gid" --clear-groups "$@"
}

# Replaces this process with the given command, running as the unprivileged user.
exec_unprivileged() {
    as_unprivileged_user true \
        || fail "cannot switch from root to user $_registry_uid:" \
            "start the container with --user $_registry_uid:$_registry_gid, or add the capabilities SETUID and SETGID"
    # As in Consul's image, the variable takes effect even if its value is empty.
    if [ -n "${CONSUL_ALLOW_PRIVILEGED_PORTS+set}" ]; then
        set -- --inh-caps +net_bind_service --ambient-caps +net_bind_service "$@"
    fi
    # The engine has set HOME for root, unless the container has a value of its own.
    if [ "${HOME:-/root}" = /root ]; then
        HOME=$(getent passwd "$_registry_uid" | cut -d : -f 6)
        export HOME="${HOME:-/}"
    fi
    exec setpriv --reuid "$_registry_uid" --regid "$_registry_gid" --clear-groups "$@"
}

# Succeeds if the path $1 leads through a symbolic link of the unprivileged user. Root must not follow such a link,
# because a compromised agent could point it at any directory.
has_untrusted_link() {
    namei --owners -- "$1" 2>/dev/null | grep -q "^ *l $(id -nu "$_registry_uid" 2>/dev/null || echo "$_registry_uid") "
}

# Makes the mounted directories usable by the unprivileged user. Failures are not fatal here, because some file systems
# reject chown but allow access anyway. check_data_dir reports the problems that remain.
fix_ownership() {
    if ! has_untrusted_link "$_registry_data_dir"; then
        mkdir -p "$_registry_data_dir" || true
        if [ -n "$(find -H "$_registry_data_dir" ! -user "$_registry_uid" -print -quit 2>/dev/null)" ]; then
            chown -R "$_registry_uid:$_registry_gid" "$_registry_data_dir/" || true
        fi
    fi
    # The configuration directory often belongs to a user of the host, so it keeps its owner if it is readable.
    if [ -d "$_registry_config_dir" ] && ! has_untrusted_link "$_registry_config_dir" \
        && ! as_unprivileged_user ls "$_registry_config_dir" >/dev/null 2>&1; then
        chown "$_registry_uid:$_registry_gid" "$_registry_config_dir" || true
    fi
}

check_data_dir() {
    for _registry_file in "$_registry_data_dir" "$_registry_data_dir"/*; do
        if [ -e "$_registry_file" ] && ! [ -w "$_registry_file" ] && [ "$_registry_file" != "$_registry_data_dir/lost+found" ]; then
            fail "user $(id -u) cannot write to $_registry_file, which is owned by user $(stat -c %u "$_registry_file"):" \
                "mount a writable volume at $_registry_data_dir, and change its owner with chown -R $(id -u) or start the container as root"
        fi
    done
}

# With a read-only root file system, keeps temporary files in the data directory instead of /tmp.
ensure_temp_dir() {
    [ ! -w "${TMPDIR:-/tmp}" ] || return 0
    export TMPDIR="$_registry_data_dir/.tmp"
    if rm -rf "$TMPDIR" && mkdir -m 700 "$TMPDIR"; then
        export REGISTRY_JAVA_OPTS="-Djava.io.tmpdir=$TMPDIR ${REGISTRY_JAVA_OPTS-}"
    fi 2>/dev/null
}

# Writes the file in which Consul's image provides CONSUL_LOCAL_CONFIG, for a script that starts the agent itself.
# The old file is removed first, because it may be a symbolic link of the unprivileged user.
write_local_json() {
    [ -n "${CONSUL_LOCAL_CONFIG-}" ] || return 0
    _registry_file=$_registry_config_dir/local.json
    if has_untrusted_link "$_registry_config_dir" \
        || ! (rm -f "$_registry_file" && set -C && printf '%s\n' "$CONSUL_LOCAL_CONFIG" >"$_registry_file"); then
        printf 'docker-entrypoint: warning: cannot write CONSUL_LOCAL_CONFIG to %s\n' "$_registry_file" >&2
    fi
}

local_json_is_current() {
    printf '%s\n' "$CONSUL_LOCAL_CONFIG" | cmp -s - "$_registry_config_dir/local.json"
}

# Succeeds if the agent loads local.json. For "consul agent", that depends on its flags, which are the arguments.
loads_local_json() {
    case "$* " in
        *-config-dir[=\ ]"$_registry_config_dir "* | *-config-dir[=\ ]"$_registry_config_dir/ "*) ;;
        *-config-file[=\ ]"$_registry_config_dir/local.json "*) ;;
        *) [ -z "$_registry_program" ] ;;
    esac
}

# Select the command: the agent, another subcommand of registry, or any other program.
_registry_program=
case ${1-} in
    consul | registry) _registry_program=$1 && shift ;;
esac
case ${1-} in
    -v | -version | --version) exec registry "$@" ;;
    '' | -*) set -- agent "$@" ;;
esac
if [ "$1" != agent ]; then
    if ! is_subcommand "$1"; then
        write_local_json
        exec "$@"
    fi
    if should_drop_privileges; then
        exec_unprivileged registry "$@"
    fi
    exec registry "$@"
fi

# An earlier container may have left its value in a mounted directory, from which the agent would load it too.
if [ -n "${CONSUL_LOCAL_CONFIG-}" ] && [ -f "$_registry_config_dir/local.json" ] && ! local_json_is_current; then
    write_local_json
fi

if should_drop_privileges; then
    fix_ownership
    # Run this script again as the unprivileged user. The variable prevents a loop if CONSUL_UID is 0.
    export CONSUL_DISABLE_PERM_MGMT=1
    exec_unprivileged sh "$0" ${_registry_program:+"$_registry_program"} "$@"
fi
shift

_registry_uses_data_dir=yes
# As in Consul's image, "consul agent" names its own directories. Our flag would override data_dir in its files.
if [ -n "$_registry_program" ]; then
    _registry_uses_data_dir=
fi
for _registry_argument; do
    case $_registry_argument in
        -dev | --dev | -dev=true | --dev=true | -data-dir* | --data-dir*) _registry_uses_data_dir= ;;
        -h | -help | --help) exec registry agent -h ;;
    esac
done

if [ -n "${CONSUL_CLIENT_INTERFACE-}" ] && [ -z "${CONSUL_CLIENT-}" ]; then
    CONSUL_CLIENT=-client=$(interface_address "$CONSUL_CLIENT_INTERFACE" CONSUL_CLIENT_INTERFACE)
fi
if [ -n "${CONSUL_BIND_INTERFACE-}" ] && [ -z "${CONSUL_BIND-}" ]; then
    CONSUL_BIND=-bind=$(interface_address "$CONSUL_BIND_INTERFACE" CONSUL_BIND_INTERFACE)
fi
if [ -n "$_registry_uses_data_dir" ]; then
    check_data_dir
fi
ensure_temp_dir

# Each flag is prepended, so that the flags on the container's command line come last and take precedence.
if [ -n "${CONSUL_LOCAL_CONFIG-}" ] && ! { loads_local_json "$@" && local_json_is_current; }; then
    # The value is passed as a file, because -hcl would take precedence over all other flags.
    _registry_local_config=$(mktemp --suffix=.json) \
        || fail "cannot write CONSUL_LOCAL_CONFIG to a file: mount a writable volume at $_registry_data_dir or a tmpfs at /tmp"
    printf '%s\n' "$CONSUL_LOCAL_CONFIG" >"$_registry_local_config"
    set -- -config-file "$_registry_local_config" "$@"
fi
if [ -z "$_registry_program" ] && [ -d "$_registry_config_dir" ]; then
    set -- -config-dir "$_registry_config_dir" "$@"
fi
# shellcheck disable=SC2086
set -- ${CONSUL_BIND-} ${CONSUL_CLIENT-} "$@"
if [ -n "$_registry_uses_data_dir" ]; then
    set -- -data-dir "$_registry_data_dir" "$@"
fi
exec registry agent "$@"
