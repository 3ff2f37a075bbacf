#!/bin/sh
# Packages test-kit and installs it in the local Maven repository. Requires JAVA_HOME. The arguments are passed to Maven,
# for example -Dtest-kit.groupId=ID. The jar contains each tarball with a Java runtime that is in target/dist.
# target/test-kit/bundle has the layout of an upload to Maven Central, without the signatures.
set -eu
work=$PWD/target/test-kit
inputs=test-kit/target/publish
jar() {
    "$JAVA_HOME/bin/jar" "$@"
}
published() {
    sed -n "s,^  <$1>\(.*\)</$1>\$,\1,p" "$inputs/pom.xml"
}

mvn -q -pl test-kit -Ppublish package -DskipDistribution -Dmaven.test.skip=true "$@"
group=$(published groupId) version=$(published version)
directory=$work/bundle/$(echo "$group" | tr . /)/test-kit/$version
artifact=$directory/test-kit-$version
rm -rf "$work"
mkdir -p "$directory" "$work/classes"

(cd "$work/classes" && jar --extract --file "$OLDPWD/$inputs/classes.jar")
for tarball in target/dist/registry-*-linux-*.tar.gz; do
    ln "$tarball" "$work/classes/registry/test/registry-linux-${tarball##*-linux-}"
done
jar --create --no-compress --file "$artifact.jar" -C "$work/classes" .
jar --create --file "$artifact-sources.jar" -C test-kit/src/main/java .
"$JAVA_HOME/bin/javadoc" -quiet -Werror -notimestamp --release 17 -d "$work/javadoc" \
    -classpath "$(cat "$inputs/classpath")" -sourcepath test-kit/src/main/java registry.test
jar --create --file "$artifact-javadoc.jar" -C "$work/javadoc" .
cp "$inputs/pom.xml" "$artifact.pom"
rm -rf "$work/classes" "$work/javadoc"

for file in "$artifact".* "$artifact"-*; do
    for digest in md5 sha1; do
        "${digest}sum" <"$file" | cut -d ' ' -f 1 >"$file.$digest"
    done
done

mvn -q -N org.apache.maven.plugins:maven-install-plugin:3.1.4:install-file -DpomFile="$artifact.pom" \
    -Dfile="$artifact.jar" -Dsources="$artifact-sources.jar" -Djavadoc="$artifact-javadoc.jar" "$@"
echo "installed $group:test-kit:$version"
