#!/bin/sh
# Installs conda-forge's build of Node.js in target/nodejs, and prints the directory of its commands. Only the web UI's
# linter and unit tests use it.
set -eu
cd "$(dirname "$0")/../.."

version=26.10
prefix=$PWD/target/nodejs/$version
if [ ! -x "$prefix/bin/node" ]; then
    if ! command -v micromamba >/dev/null; then
        echo "failed to install Node.js: micromamba was not found. To install it, see https://mamba.readthedocs.io" >&2
        exit 1
    fi
    micromamba create -y -q -p "$prefix" --override-channels -c conda-forge "nodejs=$version" >&2
fi
echo "$prefix/bin"
