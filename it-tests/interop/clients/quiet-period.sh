#!/bin/bash
# Leaves a running client alone while the neighbor works, and fails if the client sends too many requests or reacts too
# often. Does nothing without a neighbor. See "Quiet periods" in docs/internals/interop.md.
#   quiet-period.sh MAX_REQUESTS [NAME LIMIT COMMAND]...
# Each COMMAND prints how often the client has reacted in some way since it started.
set -u
[ -n "${NEIGHBOR_LOG-}" ] || exit 0
# Lets the client finish reacting to the test's last change.
SETTLE_DELAY_SECONDS=3
PERIOD_SECONDS=20
MIN_NEIGHBOR_ROUNDS=3

fail() {
    echo "quiet period: $1"
    exit 1
}
neighbor_rounds() { grep -c '^completed round' "$NEIGHBOR_LOG"; }

set -- requests "$1" 'wc -l <"$REQUEST_LOG"' "${@:2}"
names=() limits=() commands=() initial=()
while (($#)); do
    names+=("$1") limits+=("$2") commands+=("$3")
    shift 3
done

sleep "$SETTLE_DELAY_SECONDS"
for i in "${!names[@]}"; do
    initial[i]=$(eval "${commands[i]}")
    # A counter that never counts, for example because the client has reworded a log message, would always pass.
    ((initial[i] > 0)) || fail "found no earlier ${names[i]} with: ${commands[i]}"
done
first_request=$((initial[0] + 1))
initial_rounds=$(neighbor_rounds)
sleep "$PERIOD_SECONDS"

rounds=$(($(neighbor_rounds) - initial_rounds))
counts="neighbor rounds $rounds" exceeded=''
for i in "${!names[@]}"; do
    count=$(($(eval "${commands[i]}") - initial[i]))
    counts+=", ${names[i]} $count (limit ${limits[i]})"
    ((count >= 0 && count <= limits[i])) || exceeded=yes
done
echo "most frequent requests:"
tail -n "+$first_request" "$REQUEST_LOG" | sed 's/?[^ ]*//' | sort | uniq -c | sort -rn | head

((rounds >= MIN_NEIGHBOR_ROUNDS)) || fail "the neighbor was not busy, see $NEIGHBOR_LOG"
[ -z "$exceeded" ] || fail "limit exceeded: $counts"
echo "quiet period: $counts"
