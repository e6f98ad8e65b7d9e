# Tests each change. The workflow for releases calls this one too.
name: Test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        # A test upgrades from the last release.
        with: { fetch-depth: 0 }
      - uses: actions/setup-node@v5
        with: { node-version: 24 }
      - name: Everything that must hold
        # As root: some tests make machines of their own.
        run: sudo env "PATH=$PATH" CI=true bash .ci/run

  # The other tests need the signals and the tools of Linux.
  other-systems:
    strategy:
      fail-fast: false
      matrix:
        os: [windows-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 24 }
      - name: Install and build
        run: npm ci
      - run: npm run lint
      - run: npm run test:fast
      - name: Peers find each other on real sockets
        run: node lib/cli/main.js up --for 10s
      - run: npm pack --dry-run --ignore-scripts
