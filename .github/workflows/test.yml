# Tests each change. The nightly and release workflows call this one too, with every check.
name: Test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      full:
        description: Run .ci/full instead of .ci/run
        type: boolean
        default: false
permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.full && 120 || 45 }}
    steps:
      - uses: actions/checkout@v7
        # A test upgrades from the last release.
        with: { fetch-depth: 0 }
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - name: Install micromamba for .ci/deployment
        if: ${{ inputs.full }}
        uses: mamba-org/setup-micromamba@v3
        with: { init-shell: none }
      - name: Run the checks
        # As root: some tests make machines of their own.
        run: sudo env "PATH=$PATH" CI=true bash ${{ inputs.full && '.ci/full' || '.ci/run' }}

  # The other tests need the signals and the tools of Linux.
  other-systems:
    strategy:
      fail-fast: false
      matrix:
        os: [windows-2025, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - name: Install and build
        run: npm ci
      - run: npm run lint
      - name: Test the protocol, the API and the formats
        run: npx vitest run --mode long test/peer/api/ test/protocol/classic/ test/protocol/core/ test/protocol/seed/ test/sim/ test/web/ test/protocol/wire/
      - name: Test the queues and their files
        run: npx vitest run --mode long test/durable/queue/ test/data-directory/ test/peer/storage/directory-closing.test.ts
      - name: Test data directories on the real disk
        run: npx vitest run --mode system test/data-directory/peers test/data-directory/presence test/data-directory/project
      - name: Peers find each other on real sockets
        run: node lib/cli/main.js up --for 10s
      - run: npm pack --dry-run --ignore-scripts
