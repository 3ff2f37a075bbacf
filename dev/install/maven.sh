#!/bin/sh
# Installs Apache's build of Maven in target/maven, unless the host has Maven 3.10 or later. No Debian or Ubuntu release
# has that version. The Makefile puts target/maven/bin first on PATH.
set -eu
cd "$(dirname "$0")/../.."

version=3.10.3
sha512=7d3df2acfb4fd2a6e0e2bd19509e336484cc7c205e6c26bdba4cf5656a6513ee64d97e8de0350eb484b8e905c9b4b0058b9a14086293fed788599b593a3c16ff
url=https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$version/apache-maven-$version-bin.tar.gz

JAVA_HOME=$(sh dev/build/find-jdk.sh)
export JAVA_HOME
case $(PATH=$PWD/target/maven/bin:$PATH mvn --batch-mode --version 2>/dev/null) in
    *"Apache Maven 3."[1-9][0-9].* | *"Apache Maven "[4-9].*) exit 0 ;;
esac

echo "installing Maven $version in target/maven"
mkdir -p target
work=$(mktemp -d target/maven.XXXXXX)
trap 'rm -rf "$work"' EXIT
if ! curl --fail --silent --show-error --location --output "$work/archive" "$url" ||
    ! echo "$sha512  $work/archive" | sha512sum --check --quiet; then
    echo "failed to download Maven. Install Maven 3.10 or newer from https://maven.apache.org, and run make again" >&2
    exit 1
fi
tar --extract --gzip --directory "$work" --file "$work/archive"
rm -rf target/maven
mv "$work/apache-maven-$version" target/maven
