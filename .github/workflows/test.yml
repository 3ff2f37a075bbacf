name: test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # The tests create network namespaces and mount file systems, which requires privileges. The UI tests use Debian's Chromium.
    container:
      image: debian:13
      options: --privileged
    steps:
      - name: Install the build tools
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates curl git make maven python3
      - uses: actions/checkout@v5
        with:
          # The rolling upgrade tests build an earlier commit.
          fetch-depth: 0
      # The tests install Consul and ntfy from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
