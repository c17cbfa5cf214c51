# A tag such as v0.4.0 builds and tests the wheel, the images and the chart, and publishes them. .ci/release has the steps.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  TAG: ${{ github.ref_name }}
  REGISTRY: ${{ vars.REGISTRY }}  # the host of GitHub's container registry
  REPOSITORY: ${{ github.repository }}

jobs:
  test:
    uses: ./.github/workflows/test.yml

  build:
    name: ${{ matrix.step }} on ${{ matrix.runner }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    strategy:
      matrix:
        include:
          - {step: wheel, runner: ubuntu-24.04}
          - {step: chart, runner: ubuntu-24.04}
          - {step: images, runner: ubuntu-24.04}
          - {step: images, runner: ubuntu-24.04-arm}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: .ci/release ${{ matrix.step }}
      - uses: actions/upload-artifact@v4
        with:
          name: dist-${{ matrix.step }}-${{ matrix.runner }}
          path: dist/
          retention-days: 3

  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: dist-*
          merge-multiple: true
          path: dist
      - name: Log in to the registry
        run: |
          echo "$GH_TOKEN" | docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin
          echo "$GH_TOKEN" | helm registry login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin
      - run: .ci/release publish
