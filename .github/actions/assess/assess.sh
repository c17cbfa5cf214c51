#!/usr/bin/env bash
# The step Assess of action.yml, which names its variables. The exit status is that of `chaosboard assess`.
set -uo pipefail

root=$(realpath "$GITHUB_ACTION_PATH/../../..")
# The repository under test may have packages of the same names, such as `apps`. So its folder stays off the path.
launcher='import sys; sys.path.insert(0, sys.argv.pop(1)); from chaosboard.command import main; sys.exit(main())'
command=(env "CHAOSBOARD_STATE=$RUNNER_TEMP/chaosboard" "PATH=$PATH" "$root/.venv/bin/python" -P -c "$launcher" "$root")
if [ "$AS_ROOT" = true ] && [ "$EUID" != 0 ]; then
    command=(sudo --preserve-env "${command[@]}")
fi
read -ra options <<< "$ARGUMENTS"
[ "$CHANGED" != true ] || options+=(--changed)

mkdir -p "$RESULTS"
rm -f "$RESULTS"/assess.{json,xml,sarif,md}
"${command[@]}" assess "$FILE" --baseline "$BASELINE" --fail-on defects --restart "${options[@]}" \
    --json "$RESULTS/assess.json" --junit "$RESULTS/assess.xml" --sarif "$RESULTS/assess.sarif" \
    --markdown "$RESULTS/assess.md"
status=$?
[ "${command[0]}" != sudo ] || sudo chown -R "$EUID" "$RESULTS"

if [ -s "$RESULTS/assess.md" ]; then
    cat "$RESULTS/assess.md"
else
    echo "The assessment wrote no report (exit status $status). The log of this step has the cause."
fi >> "$GITHUB_STEP_SUMMARY"
exit "$status"
