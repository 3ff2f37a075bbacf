#!/bin/sh
# Adds the Java runtime of the distribution in $1 to its SBOMs.
set -eu

home=$1
java=$(sed -n 's,^JAVA_VERSION="\(.*\)",\1,p' "$home/runtime/release")
for sbom in "$home"/lib/*.cdx.json; do
    sh dev/build/sbom-add.sh "$sbom" platform openjdk "$java" "\"cpe\" : \"cpe:2.3:a:oracle:openjdk:$java:*:*:*:*:*:*:*\""
done
