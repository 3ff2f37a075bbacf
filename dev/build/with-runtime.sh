#!/bin/sh
# Copies the distribution in $1 to $2 and adds a minimal Java runtime for the platform of JAVA_HOME. Then creates the
# AOT caches with that runtime. AOT=no skips the caches. Apart from the caches, the output is reproducible, including
# its timestamps.
set -eu

dist=$1 home=$2 runtime=target/runtime

# These are the modules that jdeps reports, without the optional dependencies of libraries (java.desktop, java.sql,
# java.scripting). jdk.jcmd is added for thread dumps.
modules=java.base,java.logging,java.management,java.naming,java.net.http,java.xml,jdk.httpserver,jdk.jcmd,jdk.management,jdk.net,jdk.unsupported

case $(uname -m) in
    x86_64) foreign=librocksdbjni-linux-aarch64.so ;;
    aarch64) foreign=librocksdbjni-linux64.so ;;
    *)
        echo "unsupported architecture $(uname -m): expected x86_64 or aarch64" >&2
        exit 1
        ;;
esac

# Do not compress the runtime. libjimage initializes its decompressor without a lock, so the JVM crashes if two threads
# load the first compressed classes concurrently.
compress=zip-0

made_of() {
    echo "$modules" "$compress"
    cat "$JAVA_HOME/release"
}

if ! made_of | cmp -s - "$runtime.made-of"; then
    rm -rf "$runtime"
    # A distinct implementor name keeps the launcher from using this runtime's AOT caches with the full JDK.
    sed 's/^IMPLEMENTOR="/&registry with modules of /' "$JAVA_HOME/release" >"$runtime.release"
    # Exclude the .debuginfo files. In Debian's JDK, which the Dockerfile uses, they hold 700 MB of native debug symbols.
    "$JAVA_HOME/bin/jlink" --add-modules "$modules" --strip-debug --no-header-files --no-man-pages --compress $compress \
        --exclude-files '**.debuginfo' --release-info "$runtime.release" --output "$runtime"
    rm "$runtime.release" "$runtime/bin/jwebserver" "$runtime/lib/jrt-fs.jar"
    made_of >"$runtime.made-of"
fi

# The AOT caches record the timestamps of the jars, so the timestamps must be final before the caches are created.
set_timestamps() {
    find "$home" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
}

SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(sh dev/build/version.sh time)}
rm -rf "$home"
mkdir -p "${home%/*}"
cp -R "$dist" "$home"
rm -rf "$home"/lib/*.aot* "$home"/.complete* "$home/lib/native/$foreign"
cp -R "$runtime" "$home/runtime"
sh dev/build/sbom-add-runtime.sh "$home"
chmod -R u=rwX,go=rX "$home"
# Remove debug symbols.
if command -v strip >/dev/null; then
    strip --strip-unneeded "$home"/runtime/bin/* "$home"/runtime/lib/jexec "$home"/runtime/lib/jspawnhelper
    find "$home/runtime/lib" "$home/lib/native" -name '*.so' -exec strip --strip-unneeded {} +
fi
set_timestamps
REGISTRY_JAVA=$PWD/$home/runtime AOT=${AOT-} sh dev/build/aot.sh "$home"
set_timestamps
