name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *" # daily
    - cron: "17 4 * * 0" # weekly
  workflow_dispatch: # the daily and the weekly jobs

permissions:
  contents: read

jobs:
  change:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    strategy:
      fail-fast: false
      matrix:
        command: [.ci/run, make test-race GOFLAGS=-pgo=off]
    name: ${{ matrix.command }}
    uses: ./.github/workflows/command.yml
    with:
      command: ${{ matrix.command }}
      minutes: 90

  daily:
    if: github.event.schedule == '17 2 * * *' || github.event_name == 'workflow_dispatch'
    uses: ./.github/workflows/command.yml
    with:
      command: make test-long
      minutes: 240

  weekly:
    if: github.event.schedule == '17 4 * * 0' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        # A job may take six hours, so the mutations have one of their own.
        command: [make test-hours WITHOUT=mutations, make hours/mutations]
    name: ${{ matrix.command }}
    uses: ./.github/workflows/command.yml
    with:
      command: ${{ matrix.command }}
      minutes: 360

  vulnerabilities:
    if: github.event.schedule == '17 4 * * 0' || github.event_name == 'workflow_dispatch'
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
