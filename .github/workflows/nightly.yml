# Runs every check, and the search for bugs, each night. A failure here may be an old bug, so it blocks no change.
name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  full:
    uses: ./.github/workflows/test.yml
    with: { full: true }

  search:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v7
        # Some tests build earlier releases.
        with: { fetch-depth: 0 }
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - name: Search
        # As root: some tests create network namespaces.
        run: sudo env "PATH=$PATH" CI=true bash .ci/search 330m
      - name: Make the failures readable
        if: ${{ failure() || cancelled() }}
        run: if [ -d failures ]; then sudo chmod -R a+rX failures; fi
      - name: Keep the logs and shrunk plans
        if: ${{ failure() || cancelled() }}
        uses: actions/upload-artifact@v7
        with: { name: failures, path: failures/, if-no-files-found: ignore }
