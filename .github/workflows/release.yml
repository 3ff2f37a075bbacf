# Publishes a release for each tag v*. The steps are in dev/release/publish.sh, and docs/internals/releasing.md lists the one-time setup.
# The jobs that run Maven or npm have no permission to publish.
name: release
on:
  push:
    tags: ['v*']

permissions:
  contents: read

env:
  TEST_KIT_GROUP_ID: ${{ vars.TEST_KIT_GROUP_ID }}

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      pages: read
    outputs:
      docs-url: ${{ steps.pages.outputs.url }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: 25
          check-latest: true
      - run: dev/release/publish.sh check
      - id: pages
        name: Look up the address of the site
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          url=$(gh api "repos/$GITHUB_REPOSITORY/pages" --jq .html_url) || {
            echo '::error::Failed to find the GitHub Pages site. Set Settings > Pages > Source to "GitHub Actions".'
            exit 1
          }
          echo "url=$url" >>"$GITHUB_OUTPUT"

  test:
    needs: check
    uses: ./.github/workflows/test.yml

  build:
    needs: check
    strategy:
      matrix:
        include:
          - machine: x86_64
            runner: ubuntu-24.04
          - machine: aarch64
            runner: ubuntu-24.04-arm
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: 25
          check-latest: true
      - run: dev/install/maven.sh
      - run: sudo apt-get update && sudo apt-get install -y jq rpm
      - run: dev/release/publish.sh build
        env:
          DOCS_URL: ${{ needs.check.outputs.docs-url }}
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: release-${{ matrix.machine }}
          path: target/release

  build-site:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
      - run: dev/release/publish.sh site
        env:
          DOCS_URL: ${{ needs.check.outputs.docs-url }}
      - uses: actions/upload-pages-artifact@fc324d3547104276b827a68afc52ff2a11cc49c9 # v5.0.0
        with:
          path: target/docs
          # The default of one day is too short for repeating a failed job.
          retention-days: 30

  build-test-kit:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: 25
          check-latest: true
      - run: dev/install/maven.sh
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: release-*
          path: target/parts
      - run: PATH=$PWD/target/maven/bin:$PATH dev/release/publish.sh test-kit
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: release-test-kit
          path: target/test-kit/bundle

  images:
    needs: [test, build]
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 40
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: release-*
          path: target/parts
      - run: dev/release/publish.sh build-images
      - run: dev/test/images-test.sh
      - run: dev/release/publish.sh push-images
        env:
          GH_TOKEN: ${{ github.token }}

  publish:
    needs: [images, build-site, build-test-kit]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    # Two releases that ran at the same time could both consider themselves the newest.
    concurrency: publish
    permissions:
      contents: write
      packages: write
      # Lets cosign obtain a short-lived Sigstore certificate for this workflow and tag.
      id-token: write
    outputs:
      site: ${{ steps.release.outputs.site }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: release-*
          path: target/parts
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - run: dev/release/publish.sh collect
      - id: release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          site=$(dev/release/publish.sh replaces-site)
          echo "site=$site" >>"$GITHUB_OUTPUT"
          dev/release/publish.sh release

  publish-site:
    needs: publish
    if: needs.publish.outputs.site == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0

  publish-test-kit:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: release-*
          path: target/parts
      - run: dev/release/publish.sh central
        env:
          CENTRAL_TOKEN: ${{ secrets.CENTRAL_TOKEN }}
          GPG_PRIVATE_KEY: ${{ secrets.GPG_PRIVATE_KEY }}
          GPG_PASSPHRASE: ${{ secrets.GPG_PASSPHRASE }}
