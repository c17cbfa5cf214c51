name: Test with chaosboard
description: Runs all tests of an application on your dashboard, and fails the job unless all pass. docs/ci.md has the guide.

inputs:
  url:
    description: The address of the dashboard.
    required: true
  token:
    description: An API token that may start runs.
    required: true
  application:
    description: Its name, or ENVIRONMENT/NAME.
    required: true
  environment:
    description: The environment, if several have an application of this name.
    default: ""
  version:
    description: The version under test, which each result then carries.
    default: ""
  confirm:
    description: The environment's name, if it requires confirmation.
    default: ""
  wait:
    description: The longest wait for an approval, another assessment, a worker or a restart.
    default: 30m
  results:
    description: The folder for the reports.
    default: chaosboard-results

outputs:
  junit:
    description: The path of the JUnit file.
    value: ${{ inputs.results }}/tests.xml
  json:
    description: The path of the JSON report.
    value: ${{ inputs.results }}/tests.json

runs:
  using: composite
  steps:
    - name: Install chaosboard
      shell: bash
      run: make --silent --directory "$GITHUB_ACTION_PATH/../../.." .venv/.board
    - name: Run the tests
      shell: bash
      env:
        CHAOSBOARD_URL: ${{ inputs.url }}
        CHAOSBOARD_TOKEN: ${{ inputs.token }}
        APPLICATION: ${{ inputs.application }}
        ENVIRONMENT: ${{ inputs.environment }}
        VERSION: ${{ inputs.version }}
        CONFIRM: ${{ inputs.confirm }}
        WAIT: ${{ inputs.wait }}
        RESULTS: ${{ inputs.results }}
      # With exec, the command gets the signal of a canceled job. -P keeps the tested repository's packages off the path.
      run: |
        root=$(realpath "$GITHUB_ACTION_PATH/../../..")
        mkdir -p "$RESULTS"
        export PYTHONPATH="$root" CHAOSBOARD_TOKEN="${CHAOSBOARD_TOKEN:-}"
        exec "$root/.venv/bin/python" -P -c 'import sys; from chaosboard.command import main; sys.exit(main())' \
          test --environment="$ENVIRONMENT" --version="$VERSION" --confirm="$CONFIRM" --wait="$WAIT" \
          --junit="$RESULTS/tests.xml" --json="$RESULTS/tests.json" --markdown="$GITHUB_STEP_SUMMARY" -- "$APPLICATION"
