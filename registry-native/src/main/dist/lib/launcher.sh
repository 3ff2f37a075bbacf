# shellcheck shell=sh
# shellcheck disable=SC2034,SC2154 # The variables are those of the JVM's launcher.sh, to which the build appends this file.

# Selects the native executable in place of a JVM. NativeMain describes which of the JVM's options it applies.
find_java() {
    _registry_java=$_registry_home/runtime/bin/registry
    # The young generation would otherwise be most of an agent's private memory.
    _registry_user_flags="-XX:MaxNewSize=8m $_registry_user_flags"
}
