# Runs one command of ci.yml on a machine that can run every test.
name: command

on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
      minutes:
        type: number
        required: true

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    # The tests install Debian 12's packages, make network namespaces, and boot user-mode Linux,
    # which runs programs from /dev/shm.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --tmpfs /dev/shm:exec,size=8g
    # No test may skip itself for lack of a program or of a kernel mount.
    env:
      BFSD_REQUIRE_ALL: 1
      BFSD_REQUIRE_KERNEL_CLIENT: 1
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
      - run: ${{ inputs.command }}
