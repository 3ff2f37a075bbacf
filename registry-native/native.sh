#!/usr/bin/env bash
# Runs a step of the Makefile's targets for the native executable. See docs/internals/native.md.
#
#   registry-native/native.sh check               fails if GraalVM is missing
#   registry-native/native.sh build               builds target/registry-native from target/registry
#   registry-native/native.sh glibc               fails if that build needs a newer glibc than a release may
#   registry-native/native.sh test COMMAND...     runs a Maven command against the tarball, and fails on missing metadata
#   registry-native/native.sh trace COMMAND...    runs a Maven command against the JVM build, and extends the traced metadata
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# The version in RHEL 9.
MAX_GLIBC_VERSION=2.34

graalvm=${GRAALVM_HOME:-$JAVA_HOME}
jvm_home=target/registry

fail() {
    printf '%s\n' "$@" >&2
    exit 1
}

# Adds the option $2 to every process of the distribution in $1. The tests would remove an environment variable.
add_option() {
    echo "_registry_user_flags=\"$2 \$_registry_user_flags\"" >>"$1/lib/launcher.sh"
}

step_check() {
    [[ $(uname -m) == x86_64 ]] || fail "The native executable is only for x86_64, and this host is $(uname -m). Use make build."
    if [[ ! -x $graalvm/bin/native-image ]] || ! grep -q '^JAVA_VERSION="25[."]' "$graalvm/release"; then
        fail "The native executable needs Mandrel 25 or GraalVM Community 25, and $graalvm is neither." \
            "Download Mandrel from https://github.com/graalvm/mandrel/releases, and set GRAALVM_HOME to its directory." \
            "The build also needs a C compiler and zlib. On Debian: sudo apt-get install gcc libc6-dev zlib1g-dev"
    fi
}

step_build() {
    local home=target/registry-native work=target/native-image
    rm -rf "$work"
    mkdir -p "$work"
    # The executable keeps the builder's character set, security properties and policy for sun.misc.Unsafe.
    # The jars' manifests add the libraries in the JVM's order, which selects among providers and resources of one name.
    LC_ALL=C.UTF-8 "$graalvm/bin/native-image" --no-fallback -march=x86-64-v2 -H:CPUFeatures=AES,CLMUL \
        --features=registry.nativeimage.ReflectionRules --exact-reachability-metadata \
        --enable-native-access=ALL-UNNAMED --enable-monitoring=threaddump --enable-url-protocols=http,https \
        --add-exports=java.base/sun.security.tools.keytool=ALL-UNNAMED \
        "-J-Djava.security.properties=$PWD/$jvm_home/lib/java.security" -J--sun-misc-unsafe-memory-access=allow \
        -H:+UnlockExperimentalVMOptions -H:-ParseRuntimeOptions -H:-UnlockExperimentalVMOptions \
        -cp "registry-native/target/registry-native.jar:$jvm_home/lib/registry-cli.jar:$jvm_home/lib/registry-haproxy.jar" \
        -o "$work/registry" registry.nativeimage.NativeMain

    rm -rf "$home"
    cp -R "$jvm_home" "$home"
    rm -f "$home"/.complete* "$home"/lib/{*.jar,*.aot*,java.security,native/*aarch64*}
    cat registry-native/src/main/dist/lib/launcher.sh >>"$home/lib/launcher.sh"
    cp -R registry-native/src/main/dist/runtime "$home"
    mv "$work/registry" "$home/runtime/bin"
    cp -RL "$graalvm"/{legal,*release,LICENSE*,THIRD_PARTY_LICENSE*.txt} "$home/runtime"
    sh dev/build/sbom-add-runtime.sh "$home"
    # The JVM build has the libraries' licenses in their jars.
    cp deploy/packages/copyright "$home/THIRD-PARTY-LICENSES"
    cp deploy/packages/EPL-2.0.md "$home"
}

step_glibc() {
    local needed
    needed=$(objdump --private-headers target/registry-native/{runtime/bin/registry,lib/native/*.so} \
        | grep -oP 'GLIBC_\K[0-9.]+' | sort --version-sort | tail -n 1)
    printf '%s\n' "$needed" "$MAX_GLIBC_VERSION" | sort --version-sort --check=quiet \
        || fail "The executable needs glibc $needed, but a release must run with $MAX_GLIBC_VERSION. Build it on Debian 12."
}

step_test() {
    local home=$PWD/target/native-test status=0
    local missing=$home/missing-metadata.txt
    rm -rf "$home"
    mkdir "$home"
    tar --extract --strip-components=1 --directory "$home" --file "target/dist/registry-native-$(sh dev/build/version.sh)-x86_64.tar.gz"
    # Some tests run the executable as another user.
    install -m 666 /dev/null "$missing"
    add_option "$home" "-Dregistry.missingMetadata=$missing"
    "$@" "-Dregistry.home=$home" || status=$?
    if [[ -s $missing ]]; then
        sed -E "s/ +/ /g; s/ The 'reachability-metadata.json' file should.* Caller:/ Caller:/" "$missing" | sort -u
        fail "The executable lacks the metadata above. See docs/internals/native.md."
    fi
    return $status
}

step_trace() {
    local home=$PWD/target/native-trace
    rm -rf "$home"
    cp -R "$jvm_home" "$home"
    rm -f "$home"/lib/*.aot*
    mkdir -m 777 "$home/traces"
    # The tests kill most agents, so the tracing agent cannot wait for their exit.
    add_option "$home" "-agentpath:$graalvm/lib/libnative-image-agent.so=config-output-dir=$home/traces/{pid}-{datetime},config-write-period-secs=2"
    "$@" "-Dregistry.home=$home"
    registry-native/metadata.py "$home/traces" registry-native/src/main/resources/META-INF/native-image/registry/traced/reachability-metadata.json
}

step=${1-}
declare -F "step_$step" >/dev/null || fail "unknown step \"$step\": see the top of registry-native/native.sh"
"step_$step" "${@:2}"
