name: CI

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
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 65
    # The tests expect Debian 12's engine as the oldest one. The lab starts engines, which need privileges, the machine's
    # control groups, and a directory that is no overlay.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --cgroupns=host --volume /tmp
    env:
      GOTOOLCHAIN: auto
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # upgrade tests build earlier releases, and linters compare with one
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: git config --system --add safe.directory '*' # the clone belongs to the runner's user
      - run: .ci/run
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: |
            bin/logs
