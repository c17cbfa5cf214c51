# What `.ci/run` runs in turn, as parallel jobs: the lint with `make test`, and each phase of `make test-systems`.
# The long sweeps run too each night, and when a person starts the workflow.
name: Test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:
  workflow_call:  # by release.yml

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}  # a push must not cancel the sweeps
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

  systems:
    name: Systems, ${{ matrix.phase }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.phase == 'sweeps' && 240 || 90 }}
    strategy:
      fail-fast: false
      matrix:
        phase: [slow, others, timing, whole, sweeps]  # see .ci/test
        exclude:
          - phase: ${{ (github.event_name == 'push' || github.event_name == 'pull_request') && 'sweeps' || 'none' }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Make room, because the tests write about 10 GB
        run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
      - name: Remove the runner's MySQL, which conflicts with MariaDB
        run: |
          sudo apt-get update
          sudo apt-get purge --yes 'mysql-server*' 'mysql-client*'
          sudo rm -rf /var/lib/mysql
      - name: Allow user namespaces and network delays
        run: |
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
          sudo modprobe sch_netem || sudo apt-get install --yes "linux-modules-extra-$(uname -r)"
      - name: Use the runner's Chrome, because Ubuntu has Chromium only as a snap
        run: sudo ln -sf "$(command -v google-chrome)" /usr/local/bin/chromium
      - name: Copy the clone to where root owns it and the tests' other users can read it
        run: sudo cp -r . /opt/chaosboard-tests
      # Root installs .ci/packages.txt with apt, and with the runner's conda what Ubuntu lacks.
      - name: make test-systems
        run: >-
          sudo -H env CI=true PYTHON=/usr/bin/python3 CONDA_EXE="$CONDA/bin/conda"
          make -C /opt/chaosboard-tests --no-print-directory test-systems PHASE=${{ matrix.phase }}

  kernel:
    name: Each fault on the runner's kernel
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install what the cases need
        run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends nftables passt podman postgresql redis-server uidmap \
            "linux-modules-extra-$(uname -r)"
      - name: Install chaosboard where the units of deploy/systemd expect it
        run: |
          sudo cp -r . /opt/chaosboard
          sudo -H make -C /opt/chaosboard --no-print-directory install PYTHON=/usr/bin/python3
      - run: sudo -H env -C /opt/chaosboard .venv/bin/python -m bench.guest --native
