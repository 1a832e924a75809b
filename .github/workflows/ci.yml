name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        # A job may take six hours, so the weekly run gives the mutations one of their own.
        command: >-
          ${{ fromJSON(contains(fromJSON('["push", "pull_request"]'), github.event_name)
          && '[".ci/run"]' || '["make test-hours WITHOUT=mutations", "make hours/mutations"]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.command == '.ci/run' && 90 || 360 }}
    # The tests install Debian 12's packages, make network namespaces, and boot user-mode Linux,
    # which runs programs from /dev/shm.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --tmpfs /dev/shm:exec,size=8g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build earlier releases
          persist-credentials: false
      - name: Let root use the runner's clone
        run: git config --system --add safe.directory '*'
      - name: Install bzip2, which unpacks micromamba
        run: apt-get -q update && apt-get -qy install bzip2
      - uses: mamba-org/setup-micromamba@v2
      - run: ${{ matrix.command }}

  vulnerabilities:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true
      - run: make vulnerabilities
