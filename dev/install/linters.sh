#!/bin/sh
# Installs conda-forge's builds of ShellCheck, Ruff and mypy in target/linters, and prints the directory of the commands.
# The versions are pinned, because new versions add checks.
set -eu
cd "$(dirname "$0")/../.."

shellcheck=0.11
ruff=0.16
mypy=2.3
prefix=$PWD/target/linters/$shellcheck-$ruff-$mypy
if [ ! -x "$prefix/bin/shellcheck" ] || [ ! -x "$prefix/bin/ruff" ] || [ ! -x "$prefix/bin/mypy" ]; then
    if ! command -v micromamba >/dev/null; then
        echo "failed to install ShellCheck, Ruff and mypy: micromamba was not found. To install it, see https://mamba.readthedocs.io" >&2
        exit 1
    fi
    micromamba create -y -q -p "$prefix" --override-channels -c conda-forge "shellcheck=$shellcheck" "ruff=$ruff" "mypy=$mypy" >&2
fi
echo "$prefix/bin"
