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
options=()
case ${CHANGED,,} in
    true) options=(--changed --budget "${BUDGET:-2m}") ;;
    false) ;;
    *) echo "The input changed must be true or false." >&2 && exit 3 ;;
esac
# Split as a shell would, but expand nothing. A # inside a word stays, since the keys of steps have one.
splitter='
import shlex, sys
try:
    for line in sys.stdin.read().replace("\\\n", " ").splitlines():
        words = shlex.shlex(line, posix=True)
        words.whitespace_split, words.commenters = True, ""
        while (rest := line[words.instream.tell():].lstrip()) and not rest.startswith("#"):
            print(words.get_token())
except ValueError as error:
    sys.exit(f"Invalid input arguments: {error}. Correct its quotes.")
'
words=$("$root/.venv/bin/python" -I -c "$splitter" <<< "$ARGUMENTS") || exit 3
[ -z "$words" ] || mapfile -t -O "${#options[@]}" options <<< "$words"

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
