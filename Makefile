# Run `make help` for a list of targets. Requires JDK 25 or later and Maven 3.10 or later.
#   M=registry-server   build only this module and its dependencies (lint, fmt)
#   T=KvEndpointTest    run only this test class or pattern (unit, it, soak, fuzz, mutation, kubernetes-test)
#   P=registry.server.kv  the package or class to mutate (mutation)
#   SEED=N              repeat the random choices of an earlier run (soak, fuzz)
#   MINUTES=20          run each soak test for this long instead of one minute, and each fuzz target for a quarter of it
#   AOT=no              skip the AOT caches, which saves up to a minute (build, it)
#   DOCKER=podman       the container engine (images, images-test)
#   TEST_CONTEXT=NAME   the kubectl context of a disposable cluster (kubernetes-test)
#   TEST_IMAGE=NAME:TAG an agent image that this cluster can run (kubernetes-test)

# `run` and `test` install a missing JDK or Maven, and then call make again.
ifneq ($(filter-out run test help clean docs docs-serve kubernetes-test,$(or $(MAKECMDGOALS),help)),)
export JAVA_HOME := $(shell sh dev/build/find-jdk.sh)
ifeq ($(JAVA_HOME),)
$(error no usable JDK was found; see the message above)
endif
endif

# Debian installs haproxy, nft and mkfs.ext4 in directories that are not on the PATH of ordinary users.
export PATH := $(CURDIR)/target/maven/bin:$(PATH):/usr/sbin:/sbin

# Expands to the command $1, or stops make if that command is missing. $2 says what to install.
require = $(if $(or $(wildcard target/maven/bin/$1),$(shell command -v $1 2>/dev/null)),$1,$(error $1 was not found: install $2, or let `make run` or `make test` install it))

DOCKER ?= docker
HOME_DIR := target/registry
STAMP := $(HOME_DIR)/.complete
AOT_STAMP := $(HOME_DIR)/.complete-aot
# The distribution with a bundled Java runtime.
RUNTIME_DIR := target/with-runtime/registry
RUNTIME_STAMP := $(RUNTIME_DIR)/.complete$(AOT)
COMMIT := $(shell git describe --always --dirty --abbrev=10 --exclude='*' 2>/dev/null)
# DOCS_URL is the address of the documentation site, to which the web UI links by default.
# Maven prints only compiler warnings and test summaries. See .mvn/maven.config.
MVN = $(call require,mvn,Maven 3.10 or newer) -q -T1 -DskipDistribution $(COMMIT:%=-Dcommit=+%) $(DOCS_URL:%=-Ddocs.url=%) $(MAVEN_ARGS)
# Suppresses the "Tests are skipped" messages.
NO_UNIT_TESTS := -Dorg.slf4j.simpleLogger.log.org.apache.maven.plugin.surefire=warn
STEP = $(call require,python3,Python 3) dev/test/test-step.py
# The tags of the tests that gate no change. docs/internals/testing.md describes all tags.
LONG := soak,bench
# The agents of a test exit before the C2 compiler pays off. `make soak` uses it, because TLS is several times slower
# without it.
QUICK_AGENTS := -Dregistry.javaOptions=-XX:TieredStopAtLevel=1
INTEGRATION = $(MVN) -pl it-tests,test-kit -am verify -DskipUnitTests $(QUICK_AGENTS)
ONLY := $(if $(M),-pl $(M) -am)
TEST := $(if $(T),-Dtest='$(T)')
IT := $(if $(T),-Dit.test='$(T)')
comma := ,
SEED := $(if $(SEED),$(SEED),$(shell date +%s))
MINUTES ?= 1
SOAK = -Dregistry.excludedGroups= -Dgroups=soak -Dregistry.seed=$(SEED) -Dregistry.minutes=$(MINUTES) \
	-Dtest.timeout=$$((240 + 10 * $(MINUTES)))m
# Each fuzz target runs for a quarter of MINUTES.
FUZZ = dev/test/fuzz.sh $$((15 * $(MINUTES))) $(SEED)
MODULES := api-spec test-support registry-common registry-rpc registry-server registry-agent registry-cli registry-haproxy
SOURCES := $(shell find pom.xml .mvn $(MODULES:%=%/pom.xml) $(wildcard $(MODULES:%=%/src/main)) dev/build/dist.sh dev/build/sbom-add.sh dev/build/aot.sh -type f 2>/dev/null)

.DEFAULT_GOAL := help
.PHONY: help build run test test-steps verify verify-rest verify-ui verify-unit verify-integration test-programs lint unit it reference docs docs-serve fmt interop bench bench-haproxy soak soak-unit soak-integration fuzz mutation dist install-test-kit packages packages-test images images-test kubernetes-test release clean

help: ## list the targets
	@sed -n 's/^\([a-z-]*\):.*## /  make \1\t/p' $(firstword $(MAKEFILE_LIST)) | expand -t 25

build: $(if $(filter no,$(AOT)),$(STAMP),$(AOT_STAMP)) ## build the distribution in target/registry

$(STAMP): $(SOURCES)
	@$(if $(PACKAGED),:,echo "building (a few minutes; the first build also downloads 200 MB)")
	@$(if $(PACKAGED),:,$(MVN) -pl $(subst $(eval ) ,$(comma),$(MODULES)) package -Dmaven.test.skip=true $(NO_UNIT_TESTS))
	@sh dev/build/dist.sh $(HOME_DIR)
	@touch $@

$(AOT_STAMP): $(STAMP)
	@echo "creating the AOT caches (about a minute)"
	@sh dev/build/aot.sh $(HOME_DIR)
	@touch $@

run: ## start a demo: three servers, three backends, HAProxy and registry-haproxy
	@dev/install/build-tools.sh haproxy
	@dev/install/maven.sh
	@$(MAKE) -s build
	@exec env JAVA_HOME="$$(sh dev/build/find-jdk.sh)" dev/run.sh

test: ## run the unit tests, simulations, conformance tests and one cluster test
	@dev/install/build-tools.sh
	@dev/install/maven.sh
	@$(MAKE) -s test-steps

test-steps:
	@rm -rf target/test-reports
	@echo "compiling and running the unit tests (a few minutes; the first build also downloads 200 MB)"
	@$(STEP) unit $(MVN) package -Dregistry.excludedGroups=$(LONG),verify
	@$(MAKE) -s build PACKAGED=yes AOT=no
	@echo "running the conformance tests and a cluster test"
	@$(STEP) core $(MVN) -pl it-tests -am verify -DskipUnitTests -Denforcer.skip -Dgroups=core $(QUICK_AGENTS)
	@$(STEP) --total

verify: test-steps ## run everything that gates a change; installs its programs, and some tests need root
	@$(MAKE) -s verify-rest

# The GitHub workflow runs `test` and each of these targets as a separate job. With -k, make continues after a failed one.
# Here, `verify-ui` and `lint` have the lowest priority, so that they use the CPU time that the other tests leave idle.
verify-rest: test-programs
	@nice -n 19 $(MAKE) -s -j1 verify-ui lint & lint=$$!; \
		$(MAKE) -s -j1 verify-unit verify-integration; tests=$$?; \
		wait $$lint && exit $$tests
	@$(STEP) --total

verify-ui: ## run the unit tests of the web UI
	@echo "running the unit tests of the web UI"
	@$(STEP) ui dev/test/ui.sh test

# The phase is `package`, as in the other targets. With `test`, the class paths would change and Maven would recompile.
verify-unit: test-programs
	@echo "running the unit tests that are slow or need other programs"
	@$(STEP) unit-verify $(MVN) package -Dgroups=verify
	@$(MAKE) -s build PACKAGED=yes AOT=no

verify-integration: test-programs build
	@sh dev/install/earlier.sh target/earlier
	@echo "running the integration tests (about 15 minutes on two cores)"
	@$(STEP) integration $(INTEGRATION) -Dregistry.excludedGroups=$(LONG),core

# Consul and ntfy come from conda-forge. If one cannot be installed, its tests are skipped.
test-programs:
	@sh dev/install/test-programs.sh
	@for program in consul ntfy; do sh dev/install/$$program.sh >/dev/null || :; done

lint: ## check the formatting and run static analysis
	@echo "checking the formatting and running static analysis"
	@$(if $(M),:,dev/test/lint-scripts.sh)
	@$(if $(M),:,dev/test/ui.sh lint)
	@$(MVN:-T1=-T2) $(ONLY) -Plint spotless:check test-compile

unit: ## run one unit test quickly: T=KvEndpointTest or T=Class#method
	@sh dev/test/unit.sh '$(T)' $(MVN)

it: test-programs build ## run the integration tests against target/registry
	@sh dev/install/earlier.sh target/earlier
	@$(if $(T),:,echo "running the integration tests: about 15 minutes on two cores")
	@$(STEP) it $(INTEGRATION) $(IT)

# The scheduled workflow runs `soak-unit`, `soak-integration` and `fuzz` as separate jobs.
soak: ## run the long randomized tests, the slowest scenarios and the busy site
	@rm -rf target/maven-reports
	@$(MAKE) -s -j1 soak-unit soak-integration SEED=$(SEED)
	@grep -rqs '<testcase' target/maven-reports || { echo "No test with the tag soak ran. Check the selected names." >&2; exit 1; }
	@$(if $(T),:,$(FUZZ))

soak-unit: test-programs build
	@echo "SEED=$(SEED)"
	@# The simulations run long enough for the C2 compiler to pay off.
	@$(MVN) -pl registry-cli,scenario-tests -am test -Dtest.forks=4 -Dtest.compilerLevel=4 $(SOAK) $(TEST)

soak-integration: test-programs build
	@sh dev/install/test-programs.sh soak
	@echo "SEED=$(SEED)"
	@sh dev/install/earlier.sh target/earlier
	@# One class runs at a time, because the load of one would make another miss its deadlines. Each class
	@# needs its own JVM for that, or JUnit would run those with @Execution(CONCURRENT) beside the others.
	@$(MVN) -pl it-tests,test-kit -am verify -DskipUnitTests $(NO_UNIT_TESTS) -Dit.forks=1 -DreuseForks=false $(SOAK) $(IT)
	@$(if $(T),:,BENCH_ROUNDS=1 BENCH_PROGRAMS=registry dev/bench/bench.py)
	@$(if $(T),:,dev/bench/bench-site.py --short)

fuzz: build ## fuzz the decoders with Jazzer; part of soak
	@echo "SEED=$(SEED)"
	@$(MVN) -pl registry-agent -am test-compile
	@$(FUZZ) $(T)

mutation: ## list the planted bugs that the fast unit tests miss: P=registry.server.kv
	@dev/test/mutation.py '$(P)' '$(T)' $(MVN)

bench: build ## benchmark registry beside Consul
	@dev/bench/bench.py
	@echo
	@dev/bench/bench-quiet.py
	@echo
	@dev/bench/bench-load.py
	@echo
	@dev/bench/bench-features.py
	@echo
	@dev/bench/bench-ui.py
	@echo
	@dev/bench/bench-site.py

bench-haproxy: build ## benchmark HAProxy and registry-haproxy under faults
	@dev/bench/bench-haproxy.sh

interop: build ## test unmodified third-party clients against an agent
	@dev/test/interop.sh

reference: build ## regenerate docs/reference from the help texts, schemas and metric tables
	@$(MVN) -pl it-tests -am verify -DskipUnitTests $(NO_UNIT_TESTS) -Dit.test=ReferenceIT -Dregistry.updateReference=true

docs: dev/website/node_modules ## build the documentation site into target/docs
	@npm --prefix dev/website run --silent build

docs-serve: dev/website/node_modules ## serve the documentation site and reload it after each change
	@npm --prefix dev/website run --silent dev

dev/website/node_modules: dev/website/package-lock.json
	@node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' 2>/dev/null && command -v npm >/dev/null || { \
		echo "The documentation site needs Node.js 26 or newer and npm: see https://nodejs.org" >&2; exit 1; }
	@npm --prefix dev/website ci --ignore-scripts --no-audit --no-fund
	@touch $@

fmt: ## format the Java sources and the web UI
	@$(MVN) $(ONLY) spotless:apply
	@$(if $(M),:,dev/test/ui.sh format)

$(RUNTIME_STAMP): $(STAMP)
	@AOT=$(AOT) sh dev/build/with-runtime.sh $(HOME_DIR) $(RUNTIME_DIR)
	@touch $@

dist: $(RUNTIME_STAMP) ## build tarballs in target/dist, with and without a Java runtime
	@rm -rf target/dist
	@# An AOT cache works with only one JDK build, so the portable tarball has none.
	@sh dev/release/tarball.sh $(HOME_DIR) registry-VERSION '--exclude=*.aot*'
	@sh dev/release/tarball.sh $(RUNTIME_DIR) registry-VERSION-linux-$$(uname -m)

install-test-kit: dist ## install the test cluster library for Java applications in the local Maven repository
	@sh dev/release/test-kit.sh $(MAVEN_ARGS) $(NO_UNIT_TESTS)

packages: $(RUNTIME_STAMP) ## build .deb and .rpm packages in target/packages
	@echo "building the packages (about two minutes)"
	@AOT=$(AOT) sh dev/release/packages.sh $(RUNTIME_DIR)

release: ## build all release artifacts in target/release
	@# Maven does not remove the libraries of earlier builds.
	@rm -rf $(STAMP) registry-cli/target/lib registry-haproxy/target/lib
	@umask 022 && $(MAKE) -s dist packages
	@sh dev/release/release.sh $(RUNTIME_DIR)

packages-test: packages ## install the packages on test hosts by following the guides; requires root
	@dev/test/packages-test.sh
	@dev/test/platforms-test.sh

images: $(RUNTIME_STAMP) ## build the container images registry-agent and registry-haproxy
	@for target in agent haproxy; do \
		$(DOCKER) build --build-context dist=$(RUNTIME_DIR) --target $$target --tag registry-$$target . || exit; \
	done

images-test: images ## run the container images and the Compose example
	@DOCKER='$(DOCKER)' dev/test/images-test.sh

kubernetes-test: ## test the Kubernetes manifests on a disposable cluster: TEST_CONTEXT=NAME TEST_IMAGE=NAME:TAG
	@dev/test/kubernetes-test.py '$(TEST_CONTEXT)' '$(TEST_IMAGE)' $(subst $(comma), ,$(T))

clean: ## remove all build output
	@rm -rf target $(addsuffix /target,$(MODULES) scenario-tests it-tests test-kit it-tests/interop it-tests/interop/*)
