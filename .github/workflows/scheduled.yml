# Runs the tests that are too slow for a pull request, and looks for known vulnerabilities in the shipped libraries.
name: scheduled
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        include:
          # As one job, `make soak` could exceed GitHub's limit of six hours.
          - {debian: 13, command: make soak-unit MINUTES=3}
          - {debian: 13, command: make soak-integration MINUTES=3}
          - {debian: 13, command: make fuzz MINUTES=20}
          # dev/test/interop.sh downloads packages by their names in Debian 12.
          - {debian: 12, command: make interop}
          - {debian: 12, command: make interop INTEROP_OVER=acl}
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container:
      image: debian:${{ matrix.debian }}
      # Without --init, nothing reaps orphaned processes, and the tests would consider killed ones alive.
      # Without the host's /dev, the container would not see the loop devices that the tests add.
      options: --privileged --init --volume /dev:/dev
    steps:
      - name: Install the build tools
        run: >
          apt-get update && apt-get install -y --no-install-recommends
          bind9-dnsutils ca-certificates curl gcc git haproxy iproute2 jq libc6-dev make openssl python3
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
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
      - uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          # Maven uses the home directory from /etc/passwd, not the $HOME that GitHub sets.
          path: /root/.m2/repository
          key: maven-scheduled-${{ strategy.job-index }}-${{ hashFiles('**/pom.xml') }}
          restore-keys: maven-scheduled-${{ strategy.job-index }}-
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: ${{ matrix.command }}
      - if: failure() || cancelled()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: logs-${{ strategy.job-index }}
          path: |
            target/maven-reports
            target/fuzz/*Fuzzer/log
            target/fuzz/*Fuzzer/*-*
            it-tests/target/mix-logs
            it-tests/target/history-logs
            it-tests/interop/target/run.*/*.log

  images:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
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
      - run: sudo apt-get update && sudo apt-get install -y jq
      - run: make images-test

  haproxy:
    name: HAProxy 3.4
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      # No Debian release has HAProxy 3.4. This image has the package sources of unstable and experimental.
      image: debian:experimental
      options: --privileged --init
    steps:
      - name: Install HAProxy and the build tools
        run: >
          apt-get update && apt-get install -y --no-install-recommends
          'haproxy=3.4.*' ca-certificates curl git make procps python3
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-java@b6effb05e454b25005698d916606bdc6ffcbf961 # v5.7.0
        with:
          distribution: temurin
          java-version: 25
          check-latest: true
      - run: dev/install/maven.sh
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: sh dev/install/test-programs.sh && make build
      - name: Run the HAProxy tests
        run: >
          PATH=$PWD/target/maven/bin:$PATH
          python3 dev/test/test-step.py haproxy mvn -q -pl scenario-tests,it-tests -am verify -DskipDistribution
          -Dtest='registry/haproxy/**/*Test' -Dit.test='registry/it/haproxy/*IT'
      - if: failure()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: logs-haproxy
          path: target/test-reports

  kubernetes:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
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
      # Kubernetes would try to pull an image with the tag "latest".
      - run: make images && docker tag registry-agent registry-agent:test
      # The runner's image includes kind and kubectl.
      - run: kind create cluster --name registry --wait 5m
      - run: kind load docker-image --name registry registry-agent:test
      - run: make kubernetes-test TEST_CONTEXT=kind-registry TEST_IMAGE=registry-agent:test

  scan:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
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
      - name: Get the SBOM of the latest release, or build one if there is no release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          tag=$(gh release list --json tagName,isLatest --jq '.[] | select(.isLatest).tagName')
          if [ -n "$tag" ]; then
            gh release download "$tag" --pattern '*.cdx.json' --output sbom.cdx.json
          else
            sudo apt-get update
            sudo apt-get install -y jq rpm
            make release AOT=no
            cp target/release/*.cdx.json sbom.cdx.json
          fi
      - uses: anchore/scan-action@e1165082ffb1fe366ebaf02d8526e7c4989ea9d2 # v7.4.0
        with:
          sbom: sbom.cdx.json
          severity-cutoff: high
          output-format: table
