#!/bin/sh
# Runs an experiment of chaosboard and waits for its verdict: chaosboard.sh EXPERIMENT_ID [BASELINE_RUN]
#
# Needs curl, CHAOSBOARD_URL, and in CHAOSBOARD_TOKEN an API token that may start runs.
# Saves the report as chaosboard.xml (JUnit) and chaosboard.json.
# Exit status: 0 passed, 1 failed or worse than the baseline, 2 inconclusive, 3 not started.
set -eu

api() {
    path=$1 && shift
    curl --silent --show-error --fail-with-body --header "Authorization: Bearer $CHAOSBOARD_TOKEN" "$@" \
        "$CHAOSBOARD_URL/api/v1/$path"
}

# field NAME: its first value in the JSON on standard input.
field() {
    tr ',{}' '\n\n\n' | sed -n "s/^ *\"$1\": *\"\{0,1\}\([^\"]*\)\"\{0,1\} *$/\1/p" | head -n 1
}

if [ -n "${2:-}" ]; then
    known=$(api "runs/$2/regression?against=$2") || { echo "$known" >&2; exit 3; }
fi
started=$(api "experiments/$1/start" --request POST) || { echo "$started" >&2; exit 3; }
run=$(echo "$started" | field id)
echo "Run $run: $CHAOSBOARD_URL/runs/$run/"
trap 'api "runs/$run/abort" --request POST >/dev/null; exit 2' INT TERM

while state=$(api "runs/$run") && [ "$(echo "$state" | field state)" != done ]; do
    sleep 2
done
api "runs/$run/report/junit" --output chaosboard.xml
api "runs/$run/report/json" --output chaosboard.json

case $(echo "$state" | field verdict) in
    held) ;;
    violated) echo "Failed: $(echo "$state" | field headline)"; exit 1 ;;
    *) echo "Inconclusive: $(echo "$state" | field headline)"; exit 2 ;;
esac
if [ -n "${2:-}" ]; then
    compared=$(api "runs/$run/regression?against=$2")
    [ "$(echo "$compared" | field worse)" = false ] || { echo "Worse than run $2: ${compared#*[}" | tr -d '"]}'; exit 1; }
fi
echo "Passed"
