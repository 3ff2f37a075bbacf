# `make help` lists what this can do. Needs a JDK 25 or newer and Maven 3.8 or newer.
#   M=registry-server   only this module and what it needs (check, fmt)
#   T=KvEndpointTest    only this test class or pattern (check, it, soak, fuzz)
#   SEED=N              random choices of the long tests, as a run before has printed it (soak)
#   MINUTES=20          how long each of them goes on (soak)
#   SITES=2             two datacenters (run)
#   AOT=no              without the start-up cache, ten seconds quicker (build, it)
#   DOCKER=podman       the container engine (images, images-test)

ifneq ($(filter-out help clean,$(or $(MAKECMDGOALS),help)),)
export JAVA_HOME := $(shell sh dev/find-jdk.sh)
ifeq ($(JAVA_HOME),)
$(error no usable JDK, see the line above)
endif
endif

# Debian installs haproxy, nft and mkfs.ext4 in directories that are not on the PATH of ordinary users.
export PATH := $(PATH):/usr/sbin:/sbin

DOCKER ?= docker
HOME_DIR := target/registry
STAMP := $(HOME_DIR)/.complete
# The same with a Java runtime.
RUNTIME_DIR := target/with-runtime/registry
RUNTIME_STAMP := $(RUNTIME_DIR)/.complete$(AOT)
COMMIT := $(shell git describe --always --dirty --abbrev=10 --exclude='*' 2>/dev/null)
# Quiet but for compiler warnings and the tests' own summary: .mvn/maven.config.
MVN := mvn -q -T1 $(COMMIT:%=-Dcommit=+%) $(MAVEN_ARGS)
# The tests that these leave out are nothing to talk of.
NO_UNIT_TESTS := -Dorg.slf4j.simpleLogger.log.org.apache.maven.plugin.surefire=warn
ONLY := $(if $(M),-pl $(M) -am)
TEST := $(if $(T),-Dtest='$(T)')
IT := $(if $(T),-Dit.test='$(T)')
comma := ,
SEED := $(if $(SEED),$(SEED),$(shell date +%s))
SOAK = -Dregistry.excludedGroups= -Dgroups=soak -Dregistry.seed=$(SEED) -Dregistry.minutes=$(or $(MINUTES),20)
# Each fuzz target runs for a quarter of MINUTES.
FUZZ = dev/fuzz.sh $$((15 * $(or $(MINUTES),20))) $(SEED)
MODULES := api-spec registry-common registry-rpc registry-server consul-data registry-agent registry-cli registry-haproxy
SOURCES := $(shell find pom.xml .mvn $(MODULES:%=%/pom.xml) $(wildcard $(MODULES:%=%/src/main)) dev/dist.sh dev/aot.sh -type f 2>/dev/null)

.DEFAULT_GOAL := help
.PHONY: help build run test test-programs check unit it reference fmt interop bench bench-haproxy soak fuzz dist install-test-kit packages packages-test images images-test release clean

help: ## list the targets
	@sed -n 's/^\([a-z-]*\):.*## /  make \1\t/p' $(firstword $(MAKEFILE_LIST)) | expand -t 25

build: $(STAMP) ## package everything into target/registry

$(STAMP): $(SOURCES)
	@$(if $(PACKAGED),:,echo "building: a minute, and the first time a download of 200 MB")
	@$(if $(PACKAGED),:,$(MVN) -pl $(subst $(eval ) ,$(comma),$(MODULES)) package -Dmaven.test.skip=true $(NO_UNIT_TESTS))
	@sh dev/dist.sh $(HOME_DIR)
	@$(if $(filter no,$(AOT)),:,echo "training the start-up caches: 15 seconds")
	@AOT=$(AOT) sh dev/aot.sh $(HOME_DIR)
	@touch $@

run: ## start an agent, three small backends, HAProxy and its companion
	@dev/run.sh haproxy
	@$(MAKE) -s build
	@dev/run.sh

# What `check` has packaged is not packaged again.
test: PACKAGED = $(if $(M),,yes)
test: test-programs check it ## everything: format, compile, unit and integration tests

test-programs:
	@sh dev/test-programs.sh

check: ## format, compile, unit tests
	@$(if $(T),:,echo "compiling and running the unit tests: about eight minutes on two cores")
	@$(if $(T),,$(MVN:-T1=-T2) $(ONLY) spotless:check package -DskipTests -Dcyclonedx.skip $(NO_UNIT_TESTS))
	@$(MVN) $(ONLY) $(if $(T),spotless:check) package $(TEST)

unit: ## run one unit test quickly, without static analysis: T=KvEndpointTest or T=Class#method
	@sh dev/unit.sh '$(T)' $(MVN)

it: test-programs build ## integration tests against target/registry
	@sh dev/earlier.sh target/earlier
	@$(if $(T),:,echo "running the integration tests: about ten minutes on two cores")
	@$(MVN) -pl it-tests,test-kit -am verify -DskipUnitTests $(NO_UNIT_TESTS) $(IT)

soak: test-programs build ## the long tests
	@sh dev/test-programs.sh soak
	@echo "SEED=$(SEED)"
	@sh dev/earlier.sh target/earlier
	@$(MVN) -pl registry-agent -am test $(SOAK) $(TEST)
	@$(MVN) -pl it-tests -am verify -DskipUnitTests $(NO_UNIT_TESTS) $(SOAK) $(IT)
	@$(if $(T),:,$(FUZZ))

fuzz: build ## fuzz the decoders with Jazzer; part of soak
	@echo "SEED=$(SEED)"
	@$(MVN) -pl registry-agent -am test-compile
	@$(FUZZ) $(T)

bench: build ## measurements
	@dev/bench.py

bench-haproxy: build ## measurements of HAProxy and its companion under faults
	@dev/bench-haproxy.sh

interop: build ## clients that others wrote, unmodified, against an agent
	@dev/interop.sh

reference: build ## regenerate docs/reference from the help texts, schemas and metric tables
	@$(MVN) -pl it-tests -am verify -DskipUnitTests $(NO_UNIT_TESTS) -Dit.test=ReferenceIT -Dregistry.updateReference=true

fmt: ## format the Java sources
	@$(MVN) $(ONLY) spotless:apply

$(RUNTIME_STAMP): $(STAMP)
	@AOT=$(AOT) sh dev/with-runtime.sh $(HOME_DIR) $(RUNTIME_DIR)
	@touch $@

dist: $(RUNTIME_STAMP) ## two tarballs in target/dist, with and without a Java runtime
	@sh dev/tarball.sh $(HOME_DIR) $(RUNTIME_DIR)

install-test-kit: dist ## a cluster for the tests of Java programs, into the local Maven repository
	@$(MVN) -pl test-kit package -Dmaven.test.skip=true $(NO_UNIT_TESTS)
	@sh dev/test-kit.sh

packages: $(RUNTIME_STAMP) ## packages for Debian and Red Hat in target/packages
	@echo "making the packages: two minutes"
	@AOT=$(AOT) sh dev/packages.sh $(RUNTIME_DIR)

release: ## all that users download, in target/release
	@rm -f $(STAMP)
	@umask 022 && $(MAKE) -s dist packages
	@sh dev/release.sh $(RUNTIME_DIR)

packages-test: ## install them on machines of their own, as docs/getting-started/install.md says; wants root
	@[ -d target/packages ] || $(MAKE) packages
	@dev/packages-test.sh

images: $(RUNTIME_STAMP) ## build the container images registry-agent and registry-haproxy
	@for target in agent haproxy; do \
		$(DOCKER) build --build-context dist=$(RUNTIME_DIR) --target $$target --tag registry-$$target . || exit; \
	done

images-test: images ## run the container images and the Compose example
	@DOCKER='$(DOCKER)' dev/images-test.sh

clean: ## remove everything that was built
	@rm -rf target $(addsuffix /target,$(MODULES) it-tests test-kit it-tests/interop it-tests/interop/java)
