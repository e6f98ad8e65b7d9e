# Runs every check, and fresh random seeds, each night. A failure here may be an old bug, so it blocks no change.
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

  explore:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 24 }
      - run: npm ci
      - run: npm run -s explore -- --for 60m
      - name: Keep the shrunk plans
        if: ${{ failure() || cancelled() }}
        uses: actions/upload-artifact@v4
        with: { name: failures, path: failures/, if-no-files-found: ignore }
