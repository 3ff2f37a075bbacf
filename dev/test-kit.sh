#!/bin/sh
# Installs test-kit in the local Maven repository. The jar has no dependencies: it contains the test-kit classes and the
# tarball with a Java runtime from `make dist`. Requires JAVA_HOME.
set -eu
version=$(sh dev/version.sh)
content=target/test-kit

rm -rf "$content"
mkdir -p "$content"
cp -R test-kit/target/classes/. "$content"
ln "target/dist/registry-$version-linux-$(uname -m).tar.gz" "$content/registry/test/registry.tar.gz"
"$JAVA_HOME/bin/jar" --create --no-compress --file "$content.jar" -C "$content" .
rm -rf "$content"
mvn -q org.apache.maven.plugins:maven-install-plugin:3.1.4:install-file -Dfile="$content.jar" -Dpackaging=jar \
    -DgroupId=registry -DartifactId=test-kit -Dversion="$version"
echo "installed registry:test-kit:$version"
