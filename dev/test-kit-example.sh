#!/bin/sh
# Runs the tests of test-kit in a separate Maven project that has only the library from `make install-test-kit`.
#
#   JAVA_HOME=JDK_17 dev/test-kit-example.sh [RUNS [MAVEN_ARGUMENTS...]]
#
# The script stops at the first run that fails. Each run uses its number as the seed. If the script is started as root,
# the tests run as the user nobody.
set -eu
runs=${1-1}
[ $# = 0 ] || shift
pom=$(find target/test-kit/bundle -name '*.pom') || { echo "run make install-test-kit first" >&2; exit 1; }
published() {
    sed -n "s,^  <$1>\(.*\)</$1>\$,\1,p" "$pom"
}
repository=$HOME/.m2/repository
set -- -q --batch-mode "-Dtest-kit.groupId=$(published groupId)" "-Dtest-kit.version=$(published version)" "$@"

project=$(mktemp -d)
trap 'rm -rf "$project"' EXIT
trap 'exit 130' INT TERM
mkdir "$project/src"
cp test-kit/example/pom.xml "$project"
cp -R test-kit/src/test "$project/src"
cd "$project"
export XDG_CACHE_HOME="$project/cache" MAVEN_OPTS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'

as_user=
if [ "$(id -u)" = 0 ]; then
    # The user nobody cannot read root's Maven repository. A run that matches no tag downloads everything that is needed.
    mvn "$@" test -Dgroups=none
    cp -Rl "$repository" repository 2>/dev/null || cp -Rn "$repository" .
    rm -rf target
    chown nobody .
    as_user="setpriv --reuid nobody --regid $(id -g nobody) --clear-groups env HOME=$project"
    set -- --offline "-Dmaven.repo.local=$project/repository" "$@"
fi
for run in $(seq "$runs"); do
    $as_user mvn "$@" test "-Dregistry.seed=$run"
    echo "run $run of $runs passed"
done
