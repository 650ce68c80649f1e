# The parts of .ci/run side by side. At night, and on request, each runs with --all.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  part:
    strategy:
      fail-fast: false
      matrix:
        part: [checks, storage, programs, machines, rollouts, migrations, rest]
    runs-on: ubuntu-24.04
    # The tests need Debian's packages, and the right to mount and to create namespaces.
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init --shm-size=6g
      # A volume is on a real file system, and the container's own /tmp is an overlay.
      volumes: [/tmp]
    env:
      PART: ${{ matrix.part }}
      ALL: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '1' || '' }}
    steps:
      - uses: actions/checkout@v4
        with:
          # Tests of upgrades build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '20.20'
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache-dependency-path: '**/go.sum'
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run "$PART" ${ALL:+--all}
        timeout-minutes: ${{ env.ALL && 350 || 60 }}
      - if: matrix.part != 'checks' && !env.ALL
        uses: actions/upload-artifact@v4
        with:
          name: outcomes-${{ matrix.part }}
          path: .cache/gate/
          include-hidden-files: true
          if-no-files-found: error
          overwrite: true

  clauses:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    needs: part
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: '20.20'
      - uses: actions/download-artifact@v4
        with:
          pattern: outcomes-*
          path: .cache/gate
          merge-multiple: true
      - run: .ci/run clauses
