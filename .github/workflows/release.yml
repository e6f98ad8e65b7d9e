# A tag such as v0.2.0 tests that commit, and publishes it to npm with provenance: npm shows from which commit and run a version comes.
# No token is stored. In the package's settings on npm, name this file as its trusted publisher.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml
    with: { full: true }

  publish:
    needs: test
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      id-token: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - name: The tag is the package's version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm ci
      - name: Publish
        run: |
          node tools/build/for-npm.ts "$NPM_PACKAGE_NAME" "$GITHUB_REPOSITORY"
          npm publish --provenance
        env:
          NPM_PACKAGE_NAME: ${{ vars.NPM_PACKAGE_NAME }}
      - name: Write the release's page
        run: gh release create "$GITHUB_REF_NAME" --title "$GITHUB_REF_NAME" --notes "[What has changed](https://github.com/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)"
        env:
          GH_TOKEN: ${{ github.token }}
