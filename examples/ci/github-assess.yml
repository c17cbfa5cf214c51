# .github/workflows/resilience.yml. Replace OWNER and COMMIT with the repository and the commit of chaosboard that you use.
name: Resilience
on:
  pull_request:
permissions:
  actions: read  # for upload-sarif in a private repository
  contents: read
  security-events: write
jobs:
  assess:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - run: docker compose up --detach --wait  # or however your application starts
      - id: assess
        uses: OWNER/chaosboard/.github/actions/assess@COMMIT
        with:
          file: shop.yaml
          baseline: baseline.json
      - uses: github/codeql-action/upload-sarif@v4
        if: ${{ !cancelled() && hashFiles('chaosboard-results/assess.sarif') != '' }}
        with:
          sarif_file: ${{ steps.assess.outputs.sarif }}
