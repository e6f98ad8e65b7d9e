# Publishes the manual and its generated reference to GitHub Pages.
# In the repository's settings, under Pages, choose "GitHub Actions" as the source.
name: Site
on:
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
# A deployment that has begun finishes, and only the latest of the waiting ones follows.
concurrency:
  group: site
  cancel-in-progress: false

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - name: Look up the site's path
        id: pages
        uses: actions/configure-pages@v6
      - name: Install and build
        run: npm ci
      - name: Build the site, and check its links
        # The path is /REPOSITORY, or empty with a domain of its own.
        run: npm run site -- --base "$BASE_PATH/"
        env:
          BASE_PATH: ${{ steps.pages.outputs.base_path }}
      - uses: actions/upload-pages-artifact@v5
        with: { path: tools/site/dist }

  deploy:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@v5
