#!/bin/sh
# Assembles the distribution in the directory $1 from the output of `mvn package`: bin, etc, lib (the jars and their
# CycloneDX SBOMs) and lib/native. Requires JAVA_HOME.
set -eu

dist=$1
new=$dist.new
rm -rf "$new"
mkdir -p "$new/lib/native"

cp -R registry-agent/src/main/dist/. registry-cli/src/main/dist/. registry-haproxy/src/main/dist/. "$new"
cp registry-agent/target/classes/registry/agent/version.txt "$new/lib"
cp registry-haproxy/src/main/resources/registry-haproxy.schema.json "$new/etc"
cp -R LICENSE README.md CHANGELOG.md docs "$new"
for module in registry-cli registry-haproxy; do
    cp -p "$module/target/$module.jar" "$module"/target/lib/*.jar "$new/lib"
    # Maven creates no SBOM in offline mode.
    if [ -f "$module/target/$module.cdx.json" ]; then
        cp -p "$module/target/$module.cdx.json" "$new/lib"
    fi
done
# The web UI's libraries, which are bundled in ui/vendor/preact.js.
add_ui_library() {
    version=$(sed -n "s/^ *\"$1\": \"\([^\"]*\)\".*/\1/p" registry-agent/package.json)
    sh dev/build/sbom-add.sh "$new/lib/registry-cli.cdx.json" library "$1" "${version:?}" \
        "\"purl\" : \"pkg:npm/$1@$version\", \"licenses\" : [ { \"license\" : { \"id\" : \"$2\" } } ]"
}
add_ui_library htm Apache-2.0
add_ui_library preact MIT
"$JAVA_HOME/bin/java" -cp "$new/lib/*" registry.agent.config.SettingsSchema >"$new/etc/registry.schema.json"

# The rocksdbjni jar contains native libraries for 15 platforms (92 MB). Keep only the classes in the jar, and put the
# two libraries for glibc Linux on java.library.path, so that nothing is unpacked to /tmp at startup.
set -- "$new"/lib/rocksdbjni-*.jar
if [ -f "$1" ]; then
    slim=target/native/${1##*/}
    if ! [ -d "$slim" ]; then
        rm -rf target/native
        mkdir -p "$slim.new"
        full=$PWD/registry-cli/target/lib/${1##*/}
        (
            cd "$slim.new"
            "$JAVA_HOME/bin/jar" --extract --file "$full" org META-INF librocksdbjni-linux64.so librocksdbjni-linux-aarch64.so
            "$JAVA_HOME/bin/jar" --create --file slim.jar --date 2026-01-01T00:00:00Z --no-manifest org META-INF
            rm -rf org META-INF
        )
        mv "$slim.new" "$slim"
    fi
    cp -p "$slim/slim.jar" "$1"
    cp -p "$slim"/*.so "$new/lib/native"
fi

# Replace the directory by renaming it. A running agent keeps its open files, and no process sees a partial
# distribution.
if [ -d "$dist" ]; then
    rm -rf "$dist.old"
    mv "$dist" "$dist.old"
fi
mv "$new" "$dist"
rm -rf "$dist.old"
