# The tests and the checks. The Makefile includes this file.

.PHONY: check test-all check-release race check-packages deps deps-ci guest-deps
.PHONY: test test-ci test-core test-servers test-alone test-race test-faults test-tools test-portable
.PHONY: race-all race-shortened redis-next fuzz mutate soak proof

# A check makes a series of steps, with its own name in CHECK, and goes on after a failure.
# STEPS=... selects steps, and PKG=... selects packages.
CHECK     :=
ALL_STEPS := test deps test-faults test-tools test-servers test-alone test-race

check: ## Run what CI runs: the linters, all quick tests, and the tests of test/ci.txt (needs root on Debian 12)
check: STEPS := lint test deps-ci test-ci test-core

test-all: ## Run all tests but the repetitions, and install Redis, PostgreSQL and browsers for them (needs root on Debian 12)
test-all: STEPS := $(ALL_STEPS)

check-release: ## Run the linters and all tests, with the repetitions and the other systems (needs root on Debian 12)
check-release: STEPS := lint lint-systems $(ALL_STEPS) simulate-twice test-portable

race: ## Run all tests with the race detector, including those that start servers (about 30 minutes)
race: STEPS := build deps test-faults test-tools race-all race-shortened

# A variable of the environment must not narrow a check, so PKG counts only on the command line. It
# then leaves out the steps that cannot be limited to packages, unless the user has named them.
WITHIN := $(if $(filter command,$(origin PKG)),$(PKG),./...)
OMITTED_STEPS :=
ifneq ($(WITHIN),./...)
OMITTED_STEPS := lint lint-systems simulate-twice test-faults test-tools
endif
CHOSEN_STEPS = $(if $(filter command,$(origin STEPS)),$(STEPS),$(filter-out $(OMITTED_STEPS),$(STEPS)))

check test-all check-release race:
	@failed=; for step in $(or $(CHOSEN_STEPS),$(error STEPS names no step)); do \
		began=$$(date +%s); \
		$(MAKE_STEP) CHECK=$@ QUICK=all $$step || failed="$$failed $$step"; \
		echo "The step $$step took $$(($$(date +%s) - began)) seconds."; \
	done; \
	if [ -n "$$failed" ]; then \
		echo "FAIL: to repeat the failed steps, run make $@ STEPS='$${failed# }'$(if $(OMITTED_STEPS), PKG='$(WITHIN)')"; \
		exit 1; \
	fi

# "make -n" would run a recipe that names MAKE itself.
MAKE_STEP = $(MAKE) --no-print-directory

# The packages of the steps

# "make test" does not compile these packages, unless QUICK=all or PKG is set. They are tools, or
# expensive and not part of the core, or most of their tests are slow or need other programs.
DEFERRED := ./bench/... ./cmd/... ./examples/... ./gopushtest \
	$(addprefix ./internal/,cli/... config protocol/redis/command testkit/...) \
	$(addprefix ./internal/cluster/,etcd instore link zookeeper) \
	$(addprefix ./internal/feature/,outbox simulation) \
	$(addprefix ./internal/store/,pg postgres redis transfer) \
	$(addprefix ./test/,admin apps backends browser cluster contract deploy docs limits links mutation) \
	$(addprefix ./test/,packages postgres proof/... simulation/...)

# CI also runs the quick tests of these packages with the race detector. For those of internal/node,
# the detector would compile every feature and library.
CORE := $(addprefix ./internal/,gateway/... store/pebble cluster channel cluster/link cluster/overlap) \
	$(addprefix ./internal/,cluster/serving store store/memory access/authority)

# The tests of these packages start nodes. They run without the race detector, which the tests of
# the other packages apply to the same code.
END_TO_END := ./test/... ./cmd/... ./bench/cmd/... ./bench/width

# This package runs fewer rounds with the race detector, so it also runs without it.
SHORTENED := ./internal/store/pebble

# packages returns the folders of the packages with tests that match the patterns $(1), and stops
# make if a pattern names a missing folder. CHOSEN has those of PKG, and chosen keeps only those.
# The pattern ./... skips the folder sdk; see go.mod.
WITH_TESTS = {{if or .TestGoFiles .XTestGoFiles}}.{{slice .ImportPath (len .Module.Path)}}{{end}}
packages   = $(or $(shell found=$$($(GO) list -find -f '$(WITH_TESTS)' $(1)) && echo $$found),$(error Found no packages with tests in $(1)))
CHOSEN     = $(call packages,$(WITHIN) $(if $(filter ./...,$(WITHIN)),./sdk/js))
chosen     = $(filter $(CHOSEN),$(call packages,$(1)))
except     = $(filter-out $(call packages,$(1)),$(CHOSEN))

# The settings of the steps

# Most tests wait for their servers most of the time. So one more package than cores runs at once,
# and each package runs ATONCE tests at once.
CORES    ?= $(shell getconf _NPROCESSORS_ONLN)
PACKAGES ?= $(shell expr 1 + $(CORES))
ATONCE   ?= 4

# Without this, each process with the race detector waits for a second before it ends. Tests start hundreds.
export GORACE := atexit_sleep_ms=0 $(GORACE)

# Random tests use the same input in each run. RAPID_SEED=0 selects new input.
export RAPID_SEED ?= 1

# The random tests of "make test" try QUICK_CHECKS percent of their inputs. SELECTION and CHECKS
# apply to the later steps.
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

LATER_STEPS := test-ci test-core test-servers test-alone test-race test-faults test-tools race-all race-shortened
$(LATER_STEPS): export TESTENV = $(SELECTION)
$(LATER_STEPS): export RAPID_CHECKS = $(CHECKS)
# The tests of the load generator find the servers that it measures in bin.
$(LATER_STEPS): export PATH := $(PATH):$(CURDIR)/bin

# The compiler and the linker take a fifth less time if they collect no garbage below a soft limit.
# Code that only tests use compiles in less than half the time without inlining and debug information.
lint test deps deps-ci $(LATER_STEPS): export GOFLAGS := '-toolexec=env GOGC=off GOMEMLIMIT=1GiB' $(GOFLAGS) \
	$(foreach code,gopush/test gopush/internal/testkit github.com/redis/go-redis,'-gcflags=$(code)/...=-l -dwarf=false')

# The race detector compiles every package again, which takes longer than its tests in CI do. It is
# quicker without debug information and inlining. Our own code and the standard library keep the
# latter, because some tests count allocations.
DETECTOR := -race '-gcflags=all=-l -dwarf=false' -gcflags=std=-dwarf=false -gcflags=gopush/...=-dwarf=false

# The race detector needs cgo, with which Pebble would compile and test a compressor in C. The tag
# selects the one in Go, which the released binary has.
RACE := $(DETECTOR) -tags $(TAGS),pebblegozstd

# Only "make test" on its own uses cached results, and only with the usual random input. Go does not
# notice another seed or number of inputs, because the library rapid reads them before the tests begin.
NO_CACHE := -count=1
ifeq ($(CHECK)/$(RAPID_SEED)/$(QUICK_CHECKS),/1/25)
test: NO_CACHE :=
endif

# gotest tests the packages $(1) with the further flags $(2). PKG can leave a step without packages.
REPORT     = GO="$(GO)" sh tools/gotest.sh bin/test/$@
TEST_FLAGS = -json $(NO_CACHE) -vet=off -timeout $(PACKAGE_TIMEOUT) -p $(PACKAGES) -parallel $(ATONCE)
gotest     = $(if $(1),$(REPORT) $(GO) test $(TEST_FLAGS) $(2) $(1),echo 'The step $@ has none of these packages.')

# The steps

TEST_BINARY := bin/test/default/gopush

test test-ci test-servers test-alone test-tools: export TEST_BUILT_BINARY := $(CURDIR)/$(TEST_BINARY)
test test-ci test-servers test-alone test-tools: $(TEST_BINARY)

# Go discards a cached result if the time of a program that the test has started changes, and every
# build changes that time. So the time is fixed, and TEST_BUILT_HASH identifies the binary instead.
# Without -buildvcs=false, every commit would change the binary.
$(TEST_BINARY): FORCE
	@echo 'Building gopush for the tests. That takes a few minutes if Go has never compiled it.'
	@$(GO) build -buildvcs=false -ldflags '-s -w' -o $@ ./cmd/gopush
	@touch -t 200001010000 $@

test: ## Run the quick tests, which need only Go, unless their results are cached; QUICK=all includes every package
	@echo 'Compiling and running the quick tests$(if $(filter all,$(QUICK)),, of the main packages. "make test QUICK=all" includes the others).'
	@export TESTENV=quick RAPID_CHECKS=$(QUICK_CHECKS) TEST_BUILT_HASH="$$(cksum <$(TEST_BINARY))"; \
		$(call gotest,$(if $(filter all,$(QUICK)),$(CHOSEN),$(call except,$(DEFERRED))))

# CI_TESTS has a word PACKAGE:TEST for each name in test/ci.txt. The pattern for a subtest matches
# its parents, but not its siblings.
CI_TESTS    = $(shell awk '/^[a-z]/ { for (i = 2; i <= NF; i++) print $$1 ":" $$i }' test/ci.txt)
CI_PACKAGES = $(call chosen,$(shell awk '/^[a-z]/ { print "./" $$1 }' test/ci.txt))
CI_PATTERN  = $(shell printf '%s\n' $(CI_TESTS) | sed 's|.*:\(.*\)|^\1$$|; s|/|$$/^|g' | paste -s -d '|' -)

# A listed test that was renamed, or that skips itself, fails the step.
test-ci:
	@$(call gotest,$(CI_PACKAGES),-run '$(CI_PATTERN)')
	@status=0; for test in $(filter $(addsuffix :%,$(CI_PACKAGES:./%=%)),$(CI_TESTS)); do \
		grep -qF "\"pass\",\"Package\":\"gopush/$${test%:*}\",\"Test\":\"$${test#*:}\"" bin/test/$@.json || \
			{ echo "FAIL: test/ci.txt lists $$test, which has not run"; status=1; }; \
	done; exit $$status

test-core: SELECTION := quick
test-core:
	@CGO_ENABLED=1 $(call gotest,$(call chosen,$(CORE)),$(RACE))

# These packages keep the cores busy with their nodes, so a further one would only delay the others.
test-servers:
	@$(call gotest,$(call chosen,$(END_TO_END) $(SHORTENED)),-p $(CORES) -skip '^TestAlone')

# Searching the source is much quicker than linking the tests of each package.
ALONE = $(sort $(dir $(shell grep -l '^func TestAlone' /dev/null $(addsuffix /*_test.go,$(call chosen,$(END_TO_END) $(SHORTENED))))))

test-alone:
	@$(call gotest,$(ALONE),-p 1 -parallel 2 -run '^TestAlone')

test-race:
	@CGO_ENABLED=1 $(call gotest,$(call except,$(END_TO_END)),$(RACE) -p $$(($(PACKAGES) + 1)))

test-faults:
	@CGO_ENABLED=1 $(REPORT) $(GO) test $(TEST_FLAGS) $(DETECTOR) -tags $(TAGS),proof ./internal/testkit/fault

test-tools:
	@CGO_ENABLED=1 $(REPORT) $(GO) -C tools test -json -count=1 -vet=off $(DETECTOR) ./...

race-all:
	@CGO_ENABLED=1 $(call gotest,$(CHOSEN),$(RACE) -p $(CORES) -parallel $(CORES))

race-shortened: CHECKS := 100
race-shortened:
	@$(call gotest,$(call chosen,$(SHORTENED)))

# The imitation has no network, so gotestsum is downloaded first. Go's cache of results would not
# notice the imitation, and CHECK turns it off.
test-portable: ## Run "make test QUICK=all" in an imitation of macOS: no epoll, only 127.0.0.1 and no root (needs Linux)
	@$(TOOL) -n gotestsum >/dev/null
	@GO="$(GO)" sh tools/imitate-mac.sh $(MAKE_STEP) test CHECK=$@ QUICK=all

LAST_RELEASE := $(firstword $(RELEASES))

check-packages: packages guest-deps bin/guest/disk bin/gopush-$(LAST_RELEASE) ## Run the packages and images in a virtual machine; ONLY=REGEXP selects tests (needs root on Debian 12)
	$(WITH_GO) sh test/packages/guest/files.sh $(LAST_RELEASE) bin/guest/files
	TESTENV=release $(GO) test -count=1 -v -vet=off -timeout 0 -run '$(value ONLY)' ./test/packages -guest "$(CURDIR)/bin/guest"

guest-deps:
	@sh tools/deps.sh guest

bin/guest/disk: test/packages/guest/build.sh $(shell find test/packages/guest/root -type f)
	sh $< $(@D)

# Only "make check-release" upgrades from every release.
TESTED_RELEASES := $(if $(filter release,$(SELECTION)),$(RELEASES),$(lastword $(RELEASES)))

deps: deps-ci bin/nats-server bin/centrifuge $(TESTED_RELEASES:%=bin/gopush-%) ## List and install the programs that the tests need besides Go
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
