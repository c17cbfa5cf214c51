name: Assess with chaosboard
description: Fails the job if the application has a defect that its baseline lacks. docs/ci.md has the guide.

inputs:
  file:
    description: The YAML file with the services and journeys.
    required: true
  baseline:
    description: The JSON report of a whole assessment, as committed in the repository.
    required: true
  changed:
    description: With false, the whole assessment runs, as at night.
    default: "true"
  budget:
    description: With `changed`, the time for faults on the calls that have not changed.
    default: 2m
  root:
    description: Run as root, which faults on calls need unless the application runs under `chaosboard exec` or uses links.
    default: "true"
  arguments:
    description: More options of `chaosboard assess`, on one or several lines. Quotes and comments work as in a shell.
    default: ""
  results:
    description: The folder for the reports.
    default: chaosboard-results

outputs:
  sarif:
    description: The path of the SARIF file.
    value: ${{ inputs.results }}/assess.sarif
  junit:
    description: The path of the JUnit file.
    value: ${{ inputs.results }}/assess.xml
  json:
    description: The path of the JSON report.
    value: ${{ inputs.results }}/assess.json

runs:
  using: composite
  steps:
    - name: Install chaosboard
      shell: bash
      run: make --silent --directory "$GITHUB_ACTION_PATH/../../.." .venv/.board
    - name: Assess
      shell: bash
      env:
        FILE: ${{ inputs.file }}
        BASELINE: ${{ inputs.baseline }}
        CHANGED: ${{ inputs.changed }}
        BUDGET: ${{ inputs.budget }}
        AS_ROOT: ${{ inputs.root }}
        ARGUMENTS: ${{ inputs.arguments }}
        RESULTS: ${{ inputs.results }}
      run: '"$GITHUB_ACTION_PATH/assess.sh"'
