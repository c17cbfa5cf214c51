# The lint and the tests that need no root. `.ci/run` also runs the tests of systems, which need root and take an hour.
name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    name: Python ${{ matrix.python }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.12", "3.13"]
    env:
      PYTHON: python${{ matrix.python }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # tests/promises takes the releases from the history
          persist-credentials: false
      - uses: actions/setup-python@v5
        with:
          python-version: ${{ matrix.python }}
      - name: Install Redis and Pango
        run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends redis-server libpangoft2-1.0-0
          sudo systemctl stop redis-server
      - name: Use the runner's Chrome, because Ubuntu has Chromium only as a snap
        run: |
          mkdir "$RUNNER_TEMP/browser"
          ln -s "$(command -v google-chrome)" "$RUNNER_TEMP/browser/chromium"
          echo "$RUNNER_TEMP/browser" >> "$GITHUB_PATH"
      - run: make lint
      - run: make test
