# Builds the documentation site for every pull request, and publishes it to GitHub Pages from main.
# To enable publishing, set Settings > Pages > Source to "GitHub Actions".
name: docs
on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - id: pages
        if: github.event_name == 'push'
        uses: actions/configure-pages@v5
      - run: make docs
        env:
          DOCS_BASE_PATH: ${{ steps.pages.outputs.base_path }}
      - if: github.event_name == 'push'
        uses: actions/upload-pages-artifact@v4
        with:
          path: target/docs

  publish:
    if: github.event_name == 'push'
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    concurrency: pages
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@v4
