#!/bin/sh
# Packs the distribution in $1 as target/dist/$2.tar.gz, and replaces VERSION in that name. The other arguments are
# options of tar. The same files always give the same tarball.
set -eu
version=$(sh dev/build/version.sh)
time=$(sh dev/build/version.sh time)
home=$1 tarball=target/dist/${2%VERSION*}$version${2#*VERSION}.tar.gz
shift 2

mkdir -p target/dist
tar --create --file - --directory "${home%/*}" --owner=0 --group=0 --mode=u=rwX,go=rX --mtime="@$time" --sort=name \
    --exclude='.complete*' "$@" --transform "s,^${home##*/},registry-$version," "${home##*/}" | gzip -n >"$tarball"
echo "$tarball"
