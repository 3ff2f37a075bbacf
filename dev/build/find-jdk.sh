#!/bin/sh
# Prints the home directory of a JDK 25 or later. Searches JAVA_HOME, the javac on PATH, /usr/lib/jvm, and the JDK that
# dev/install/build-tools.sh installs in the checkout. If there is none, prints what to install and fails.

# Prints the major version of the JDK in $1, or nothing if $1 is not a JDK.
major() {
    [ -x "$1/bin/javac" ] && [ -r "$1/release" ] || return 0
    sed -n 's/^JAVA_VERSION="\([0-9]*\).*/\1/p' "$1/release"
}

on_path=$(command -v javac 2>/dev/null) && on_path=$(readlink -f "$on_path") && on_path=${on_path%/bin/javac}
checkout=$(CDPATH='' cd "$(dirname "$0")/../.." && pwd -P)
for home in "$JAVA_HOME" "$on_path" /usr/lib/jvm/* "$checkout/target/jdk/lib/jvm"; do
    version=$(major "$home")
    if [ "${version:-0}" -ge 25 ]; then
        printf '%s\n' "$home"
        exit 0
    fi
done
echo "registry needs a JDK 25 or newer to build: let \`make run\` or \`make test\` install one, or get Temurin from https://adoptium.net and set JAVA_HOME" >&2
exit 1
