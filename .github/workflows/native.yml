# Builds the native executable with Mandrel, a distribution of GraalVM, and uploads it only if its tests pass.
name: native
on:
  workflow_call:
    inputs:
      docs-url:
        description: The address of the documentation site. Only a release sets it.
        type: string
        default: ''

permissions:
  contents: read

env:
  DOCS_URL: ${{ inputs.docs-url }}
  TEST_KIT_GROUP_ID: ${{ vars.TEST_KIT_GROUP_ID }}

jobs:
  native-test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # A newer distribution could make the executable depend on a newer glibc.
      image: debian:12
      # These are the options of test.yml, and the host's cgroups for the test of the heap limit.
      options: --privileged --init -v /dev:/dev --cgroupns=host
    steps:
      - name: Install the build tools
        run: >
          apt-get update && apt-get install -y --no-install-recommends
          ca-certificates curl gcc git libc6-dev make python3 zlib1g-dev
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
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
      - uses: graalvm/setup-graalvm@0def53c0fd8534bc13416c9469f5be45265824fd # v1.6.3
        with:
          distribution: mandrel
          # A release requires the quarterly Java update of MIN_JAVA_VERSION in dev/release/publish.sh.
          version: mandrel-25.0.5.0-Final
          java-version: 25
          set-java-home: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: inputs.docs-url != ''
        run: dev/release/publish.sh native
      - run: make native-test
      - run: registry-native/native.sh glibc
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: release-native
          path: target/dist
      - if: failure() || cancelled()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: reports-native-${{ github.run_attempt }}
          if-no-files-found: ignore
          path: target/test-reports
