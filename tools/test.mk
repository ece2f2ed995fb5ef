# The tests and the checks. The Makefile includes this file.

.PHONY: check test-all check-release race check-packages runner deps deps-ci guest-deps
.PHONY: test test-ci test-core test-servers test-crowds test-alone test-race test-faults test-tools test-portable
.PHONY: race-all race-shortened redis-next fuzz mutate soak proof

# A check is a series of steps, which the runner makes one after another, with the name of the check
# in CHECK. STEPS=... selects steps, and PKG=... selects packages.
CHECK     :=
ALL_STEPS := test stage-deps test-faults test-tools test-servers test-crowds test-alone test-race

check: ## Run what CI runs: the linters, all quick tests, and the tests of test/runner/ci.txt (needs root on Debian 12)
check: STEPS := lint test stage-deps-ci test-ci test-core

test-all: ## Run all tests but the repetitions, and install Redis, PostgreSQL and browsers for them (needs root on Debian 12)
test-all: STEPS := $(ALL_STEPS)

check-release: ## Run the linters and all tests, with the repetitions and the other systems (needs root on Debian 12)
check-release: STEPS := lint stage-lint-systems $(ALL_STEPS) stage-simulate-twice test-portable

race: ## Run all tests with the race detector, including those that start servers (about 30 minutes)
race: STEPS := build stage-deps test-faults test-tools race-all race-shortened

# A variable of the environment must not narrow a check, so PKG counts only on the command line. It
# then leaves out the steps that cannot be limited to packages, unless the user has named them.
WITHIN := $(if $(filter command,$(origin PKG)),$(PKG),./...)
OMITTED_STEPS :=
ifneq ($(WITHIN),./...)
OMITTED_STEPS := lint stage-lint-systems stage-simulate-twice test-faults test-tools
endif
CHOSEN_STEPS = $(if $(filter command,$(origin STEPS)),$(STEPS),$(filter-out $(OMITTED_STEPS),$(STEPS)))

check test-all check-release race: runner
	@$(STAGE) -targets '$(or $(CHOSEN_STEPS),$(error STEPS names no step))' $@ $(MAKE_STEP) CHECK=$@ QUICK=all

# "make -n" would run a recipe that names MAKE itself.
MAKE_STEP = $(MAKE) --no-print-directory

# Most tests wait for their servers most of the time. So one more package than cores runs at once,
# and each package runs ATONCE tests at once.
CORES    ?= $(shell getconf _NPROCESSORS_ONLN)
PACKAGES ?= $(shell expr 1 + $(CORES))
ATONCE   ?= 4

# STAGE runs a command under a name, and reports its time; see "go doc ./test/runner". The checks
# use no cached results, so that every test runs and has a time.
STAGE  := bin/runner -results bin/stages.json -within '$(WITHIN)'
GOTEST  = $(GO) test -json -count=1 -vet=off -timeout $(PACKAGE_TIMEOUT) -p $(PACKAGES) -parallel $(ATONCE)

# The checks reuse linked binaries whose input has not changed; see tools/linkcache.sh. Code that
# only tests use compiles in less than half the time without inlining and debug information.
export LINKCACHE := $(call go-env,GOCACHE)-gopush
LATER_STEPS := test-ci test-core test-servers test-crowds test-alone test-race test-faults test-tools race-all race-shortened
lint test stage-deps stage-deps-ci $(LATER_STEPS): export GOFLAGS := '-toolexec=sh "$(CURDIR)/tools/linkcache.sh"' $(GOFLAGS) \
	$(foreach code,gopush/test gopush/internal/testkit github.com/redis/go-redis,'-gcflags=$(code)/...=-l -dwarf=false')

# Without this, each process with the race detector waits for a second before it ends. Tests start hundreds.
export GORACE := atexit_sleep_ms=0 $(GORACE)

# Random tests use the same input in each run. RAPID_SEED=0 selects new input.
export RAPID_SEED ?= 1

# "make test" runs this set of packages (see test/runner/packages.go), and its random tests try this
# percentage of their inputs. SELECTION and CHECKS apply to the later steps.
QUICK           := $(if $(OMITTED_STEPS),all,quick)
QUICK_CHECKS    := $(if $(filter test-all check-release,$(CHECK)),100,25)
SELECTION       := all
CHECKS          := 25
PACKAGE_TIMEOUT := 45m

ifeq ($(CHECK),check-release)
SELECTION := release
CHECKS    := 100
# The browser tests run in two complete browsers, which can take 45 minutes on two cores.
PACKAGE_TIMEOUT := 90m
export CHROMIUM ?= chromium
endif

runner: | bin
ifndef CHECK
	@echo 'Building the runner of the checks.'
	@$(GO) build -o bin/runner ./test/runner
	@rm -f bin/stages.json
endif

# The target stage-X makes X as a stage.
stage-%:
	@$(STAGE) $* $(MAKE) --no-print-directory OVERLAP= $*

TEST_BINARY := bin/test/default/gopush

test test-ci test-servers test-crowds test-alone test-tools: export TEST_BUILT_BINARY := $(CURDIR)/$(TEST_BINARY)
test test-ci test-servers test-crowds test-alone test-tools: $(TEST_BINARY)

$(TEST_BINARY): runner
	@echo 'Building gopush for the tests. That takes a few minutes if Go has never compiled it.'
	@$(STAGE) build $(GO) build -ldflags '-s -w' -o $@ ./cmd/gopush

test: ## Run the quick tests, which need only Go, and count what was left out; QUICK=all includes every package
	@TESTENV=quick RAPID_CHECKS=$(QUICK_CHECKS) $(STAGE) -packages $(QUICK) -details bin/test-details.txt 'quick tests' $(GOTEST)

# The tests of the load generator find the servers that it measures in bin.
$(LATER_STEPS): export PATH := $(PATH):$(CURDIR)/bin
$(LATER_STEPS): export TESTENV := $(SELECTION)
$(LATER_STEPS): runner
LATER := RAPID_CHECKS=$(CHECKS) $(STAGE)

# The race detector compiles every package again, which takes longer than its tests in CI do. It is
# quicker without debug information and inlining. Our own code and the standard library keep the
# latter, because some tests count allocations.
DETECTOR := -race '-gcflags=all=-l -dwarf=false' -gcflags=std=-dwarf=false -gcflags=gopush/...=-dwarf=false

# The race detector needs cgo, with which Pebble would compile and test a compressor in C. The tag
# selects the one in Go, which the released binary has.
RACE := $(DETECTOR) -tags $(TAGS),pebblegozstd

test-ci:
	@$(LATER) -packages ci 'selected tests with servers' $(GOTEST)

test-core:
	@CGO_ENABLED=1 TESTENV=quick $(LATER) -packages core -details bin/race-details.txt 'race detector on the core' $(GOTEST) $(RACE)

# These packages keep the cores busy with their nodes, so a further one would only delay the others.
test-servers:
	@$(LATER) -packages servers 'tests with servers' $(GOTEST) -p $(CORES)

test-crowds:
	@$(LATER) -packages crowds 'tests with crowds' $(GOTEST) -p 1 -parallel 2

test-alone:
	@$(LATER) -packages alone 'conformance of streams' $(GOTEST)

test-race:
	@CGO_ENABLED=1 $(LATER) -packages race 'race detector' $(GOTEST) $(RACE) -p $$(($(PACKAGES) + 1))

test-faults:
	@CGO_ENABLED=1 $(STAGE) 'fault injection' $(GOTEST) $(DETECTOR) -tags $(TAGS),proof ./internal/testkit/fault

test-tools:
	@CGO_ENABLED=1 $(STAGE) 'tools module' $(GO) -C tools test -count=1 $(DETECTOR) -vet=off ./...

race-all:
	@CGO_ENABLED=1 $(LATER) -packages all 'race detector' $(GO) test -json -count=1 -vet=off $(RACE) -timeout $(PACKAGE_TIMEOUT)

race-shortened:
	@$(STAGE) -packages shortened 'embedded store' $(GOTEST)

test-portable: ## Run "make test QUICK=all" in an imitation of macOS: no epoll, only 127.0.0.1 and no root (needs Linux)
	@GO="$(GO)" sh tools/imitate-mac.sh $(MAKE) --no-print-directory test QUICK=all QUICK_CHECKS=25

LAST_RELEASE := $(firstword $(RELEASES))

check-packages: packages guest-deps bin/guest/disk bin/gopush-$(LAST_RELEASE) ## Run the packages and images in a virtual machine; ONLY=REGEXP selects tests (needs root on Debian 12)
	$(WITH_GO) sh test/packages/guest/files.sh $(LAST_RELEASE) bin/guest/files
	TESTENV=release $(GO) test -count=1 -v -vet=off -timeout 0 -run '$(value ONLY)' ./test/packages -guest "$(CURDIR)/bin/guest"

guest-deps:
	@sh tools/deps.sh guest

bin/guest/disk: test/packages/guest/build.sh $(shell find test/packages/guest/root -type f)
	sh $< $(@D)

deps: deps-ci bin/nats-server bin/centrifuge $(RELEASES:%=bin/gopush-%) ## List and install the programs that the tests need besides Go
	@sh tools/deps.sh frameworks

deps-ci: bin/gopush-$(LAST_RELEASE)
	@sh tools/deps.sh

# A test builds a missing release itself, but then the tests of several packages do so at once.
$(RELEASES:%=bin/gopush-%): bin/gopush-%: | bin
	@GO="$(GO)" sh tools/build-commit.sh $* $@

redis-next: ## Run the tests of the Redis store on the newest Redis and Valkey (or GOPUSH_TEST_REDIS_SERVER=/path/to/redis-server)
	@GO="$(GO)" GOPUSH_TEST_REDIS_SERVER="$(GOPUSH_TEST_REDIS_SERVER)" sh tools/redis-next.sh

fuzz: ## Run each fuzz target for FUZZTIME (default 10m); PKG=./internal/wire/... selects packages
	@set -e; for pkg in $$($(GO) list $(PKG)); do \
		listed=$$($(GO) test -list '^Fuzz' $$pkg); \
		for target in $$(echo "$$listed" | grep '^Fuzz'); do \
			echo "$$pkg $$target"; \
			$(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 100x $$pkg; \
		done; \
	done

mutate: ## Remove random conditions from the Go code, and report those that no test misses; SEED=7 selects the draw, and ARGS=-element draws from the element
	@$(GO) run ./test/mutation -go $(GO) -seed $(SEED) $(value ARGS)

soak: ## Connect and disconnect clients under load for DURATION (default 10m), and check for lost messages and leaks
	$(GO) test -count=1 -v -timeout 0 -run '^TestAloneSoak$$' ./test/limits -soak $(DURATION)

proof: ## Inject faults under load for HOURS (default 1) and check the guarantees, in runs of EACH (default 2m); ONLY=REGEXP selects runs
	$(GO) test -count=1 -v -timeout 0 -run '^TestProof$$' ./test/proof -proof.hours $(HOURS) -proof.run $(EACH) -proof.seed $(SEED) -proof.only '$(value ONLY)' -proof.results testdata/results.jsonl
	$(GO) test -count=1 -run '^TestTables' ./test/proof -update
