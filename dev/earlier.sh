#!/bin/sh
# Builds the previous version of the agent in the directory $1, for the rolling upgrade tests. The previous version is
# the latest release tag (v*) or, before the first release, the commit in dev/earlier-version. The build uses the
# libraries of target/registry. The script does nothing if that version is already built. Requires JAVA_HOME.
set -eu

to=$1
# Search from the parent commit, so that a release is tested against the release before it.
version=$(git describe --tags --abbrev=0 --match 'v*' HEAD^ 2>/dev/null) || version=$(cat dev/earlier-version)
if [ "$(cat "$to/version" 2>/dev/null)" = "$version" ]; then
    exit 0
fi
if ! git cat-file -e "$version^{commit}" 2>/dev/null; then
    # With CI=true, the skipped tests fail the run.
    echo "skipping the rolling upgrade tests: this clone does not contain commit $version. To fetch it: git fetch --unshallow" >&2
    exit 0
fi

rm -rf "$to"
mkdir -p "$to/source" "$to/lib"
modules=$(git ls-tree --name-only "$version" api-spec registry-common registry-rpc registry-server consul-data registry-agent registry-cli)
git archive "$version" $modules | tar -x -C "$to/source"
for part in "$to"/source/*/src/main/dist; do
    cp -R "$part/." "$to"
done
text=$(find "$to/source" -path '*/src/main/resources/*' -name version.txt)
sed -i "s/\${project.version}\${commit}/${version#v}/" "$text"
cp "$text" "$to/lib"
for file in target/registry/lib/*; do
    case $file in
        */api-spec-*.jar | */registry-common-*.jar | */registry-rpc-*.jar | */registry-server-*.jar | */consul-data-*.jar | */registry-agent-*.jar | */registry-cli.jar | *.aot* | *.mine) ;;
        *) [ -e "$to/lib/${file##*/}" ] || ln -s "$PWD/$file" "$to/lib" ;;
    esac
done

source=$to/source
# The compiler needs @GuardedBy, which is not part of the distribution.
# shellcheck disable=SC2086
mvn -q ${MAVEN_ARGS-} --non-recursive dependency:copy-dependencies -DincludeArtifactIds=error_prone_annotations \
    -DoutputDirectory="$source/annotations"
find "$source" -path '*/src/main/java/*' -name '*.java' >"$source/files"
"$JAVA_HOME/bin/javac" -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC --release 25 -proc:none -nowarn \
    -XDcompilePolicy=simple -cp "$to/lib/*:$source/annotations/*" -d "$source/classes" \
    "@$source/files" 2>"$source/errors" || { cat "$source/errors" >&2; exit 1; }
for resources in "$source"/*/src/main/resources; do
    cp -R "$resources/." "$source/classes"
done
# Put all modules into the jar that the launcher runs. Its manifest still lists the other module jars, which the JVM
# ignores because they do not exist.
jar=$(sed -n 's,.*"$home/lib/\(.*\.jar\)".*,\1,p' "$to/bin/registry")
(cd "$source" && "$JAVA_HOME/bin/jar" --extract --file "$OLDPWD/target/registry/lib/registry-cli.jar" META-INF/MANIFEST.MF)
"$JAVA_HOME/bin/jar" --create --file "$to/lib/$jar" --manifest "$source/META-INF/MANIFEST.MF" -C "$source/classes" .
rm -rf "$to/source"
printf '%s\n' "$version" >"$to/version"
