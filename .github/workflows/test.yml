name: test
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  # Together, these jobs run the same targets as .ci/run.
  test:
    name: make ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        target: [test, lint, verify-ui, verify-unit, verify-integration]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # The tests create network namespaces and mount file systems, which requires privileges. The UI tests use Debian's Chromium.
    container:
      image: debian:13
      # Without --init, nothing reaps orphaned processes, and the tests would consider killed ones alive.
      # Without the host's /dev, the container would not see the loop devices that the tests add.
      options: --privileged --init --volume /dev:/dev
    steps:
      - name: Install the build tools
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates curl git make python3
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The rolling upgrade tests need the tags and an earlier commit.
          fetch-depth: 0
      # The tests install Consul, ntfy, Node.js, ShellCheck, Ruff and mypy from conda-forge.
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: 25
          check-latest: true
      - run: dev/install/maven.sh
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          # Maven uses the home directory from /etc/passwd, not the $HOME that GitHub sets.
          path: /root/.m2/repository
          key: maven-${{ matrix.target }}-${{ hashFiles('**/pom.xml') }}
          restore-keys: maven-${{ matrix.target }}-
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # GitHub sets CI=true, so a skipped test fails the job.
      - run: make ${{ matrix.target }}
      - if: failure() || cancelled()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: reports-${{ matrix.target }}-${{ github.run_attempt }}
          if-no-files-found: ignore
          path: |
            target/test-reports
            it-tests/target/conformance-*.txt
            it-tests/target/mix-logs

  # Builds the images from the source tree, as docs/guides/containers.md describes.
  compose:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    defaults:
      run:
        working-directory: deploy/compose
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: echo "GOSSIP_KEY=$(openssl rand -base64 32)" >.env
      - run: docker compose up --build --wait
      - run: curl --fail --silent --show-error http://localhost:8080/ | grep 'Hello from web'
      - run: curl --fail --silent --show-error --output /dev/null http://localhost:8500/ui/
      - if: failure()
        run: docker compose logs --tail 100

  docs:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
      - run: make docs
      - run: npm --prefix dev/website test

  workflows:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
          environment-name: lint
          create-args: actionlint
      - run: micromamba run --name lint actionlint
