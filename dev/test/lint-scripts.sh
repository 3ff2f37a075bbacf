#!/usr/bin/env bash
# Checks all shell scripts with ShellCheck and all Python scripts with Ruff. See .shellcheckrc and .ruff.toml.
# Also checks the type hints of the Python scripts that have them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

linters=$(dev/install/linters.sh)

# Finds shell scripts by their extension or their first line.
scripts=$(find . \( -name .git -o -name target -o -name node_modules \) -prune -o -type f -exec awk '
    FILENAME ~ /\.(ba)?sh$/ || /^#!.*[\/ ](ba)?sh( |$)/ { print FILENAME }
    { nextfile }' {} +)
xargs -d '\n' "$linters/shellcheck" --format=gcc <<<"$scripts"
"$linters/ruff" check --quiet --extend-exclude target
"$linters/mypy" --cache-dir target/mypy-cache --no-error-summary --disallow-untyped-defs --follow-imports silent \
    dev/bench/bench-features.py dev/bench/features
