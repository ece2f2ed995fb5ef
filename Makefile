# "make help" lists the targets. The linters are in tools/lint.mk, and the benchmarks in tools/bench.mk.

GO       ?= go
PREFIX   ?= /usr/local
PKG      ?= ./...
FUZZTIME ?= 10m
DURATION ?= 10m
HOURS    ?= 1
EACH     ?= 2m
SEED     ?= $(shell date +%s)

# All targets compile with these settings, so that they share their compiled packages. With
# -trimpath, all clones share them too. Only the race detector needs cgo.
export CGO_ENABLED := 0
export GOFLAGS := -trimpath $(filter-out -trimpath,$(shell $(GO) env GOFLAGS))

# RELEASES has the commits of the released versions, newest first.
RELEASES := $(shell awk '/^[0-9]/ { print $$2 }' internal/testkit/server/releases.txt)

.DEFAULT_GOAL := help
ifndef OVERLAP
.NOTPARALLEL:
endif

# Building and running

.PHONY: help build run chat inbox answer install sdk docs docs-serve screenshot packages vulncheck FORCE

help: ## List these targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## Build bin/gopush as a static binary
	$(GO) build -o bin/gopush ./cmd/gopush

run: build ## Build and start a node with its embedded store (ARGS="--log-level debug")
	@exec bin/gopush serve $(ARGS)

chat: ## Start the example chat, with its own node (needs Node.js)
inbox: ## Start the example inbox, with its own node (needs Node.js)
answer: ## Start the example of AI answers, with its own node (needs Node.js)
chat inbox answer: build
	@sh tools/deps.sh examples >/dev/null
	@exec node examples/$@/server.js

install: build ## Install gopush and its man page below PREFIX (/usr/local); DESTDIR is put before PREFIX
	mkdir -p "$(DESTDIR)$(PREFIX)/bin" "$(DESTDIR)$(PREFIX)/share/man/man1"
	install -m 755 bin/gopush "$(DESTDIR)$(PREFIX)/bin/gopush"
	install -m 644 packaging/gopush.1 "$(DESTDIR)$(PREFIX)/share/man/man1/gopush.1"

sdk: bin ## Build the npm package and the element's file gopush.js into bin (needs Node.js)
	@sh tools/deps.sh sdk >/dev/null
	@cp sdk/js/dist/gopush.js bin
	@cd sdk/js && echo "$(CURDIR)/bin/$$(npm pack --silent --pack-destination ../../bin)"

VITEPRESS := tools/site/node_modules/.bin/vitepress

docs: ## Build the manual as a website in bin/site (needs Node.js)
	@sh tools/deps.sh site >/dev/null
	$(VITEPRESS) build tools/site

docs-serve: docs ## Build the website, and serve it at http://localhost:4173
	@exec $(VITEPRESS) preview tools/site

screenshot: build ## Take the screenshots of the manual and the examples, about 15 minutes
	CHROMIUM=chromium $(GO) test -count=1 ./test/browser -run 'Example|Tutorial|Recipe' -screenshots
	sh tools/screenshot.sh guides
	sh tools/screenshot.sh overview

# WITH_GO makes a program that runs "go" use the toolchain that GO names.
WITH_GO = PATH="$$($(GO) env GOROOT)/bin:$$PATH"

packages: bin/packages ## Build the packages, archives, container directory, npm package, wheel and SHA256SUMS of the last commit into dist
	@rm -rf dist
	@$(WITH_GO) go version
	$(WITH_GO) bin/packages dist

vulncheck: ## Check Go and the Go and npm dependencies for published advisories (needs Node.js and the network)
	@$(WITH_GO) sh tools/vulncheck.sh

bin:
	@mkdir -p $@

bin/appload bin/centrifuge bin/packages bin/peers: FORCE
	$(GO) -C tools build -o ../$@ ./$(@F)

# Testing

.PHONY: test test-portable test-all others check check-release check-packages guest-deps race deps stages redis-next fuzz soak proof

# Most tests wait for their servers most of the time. So one more package than cores runs at once,
# and each package runs ATONCE tests at once.
PACKAGES ?= $(shell expr 1 + $$(getconf _NPROCESSORS_ONLN))
ATONCE   ?= 4

PACKAGE_TIMEOUT := 30m

# STAGE runs a command under a name, and reports its time; see "go doc ./test/runner". The checks
# use no cached results, so that every test runs and has a time.
STAGE  := bin/runner -times bin/times.json
GOTEST  = $(GO) test -json -count=1 -vet=off -timeout $(PACKAGE_TIMEOUT) -p $(PACKAGES) -parallel $(ATONCE)

# The checks reuse linked binaries whose input has not changed; see tools/linkcache.sh. Code that
# only tests use compiles in less than half the time without inlining and debug information.
export LINKCACHE := $(shell $(GO) env GOCACHE)-gopush
lint test test-all race: export GOFLAGS := '-toolexec=sh "$(CURDIR)/tools/linkcache.sh"' $(GOFLAGS) \
	$(foreach code,gopush/test gopush/internal/testkit github.com/redis/go-redis,'-gcflags=$(code)/...=-l -dwarf=false')

# Without this, each process with the race detector waits for a second before it ends. Tests start hundreds.
export GORACE := atexit_sleep_ms=0 $(GORACE)

# Random tests use the same input in each run. RAPID_SEED=0 selects new input.
export RAPID_SEED ?= 1

# "make test" runs this set of packages (see test/runner/packages.go), and its random tests try this
# percentage of their inputs. SELECTION and CHECKS apply to the later stages of "make test-all".
QUICK        := quick
QUICK_CHECKS := 25
QUICK_FLAGS  := -details bin/test-details.txt
SELECTION    := all
CHECKS       := 25

test test-all: export TEST_BUILT_BINARY := $(CURDIR)/bin/test/default/gopush
test: stages ## Run the quick tests, which need only Go, and count what was left out; QUICK=all includes every package
	@echo 'Building gopush for the tests. That takes a few minutes if Go has never compiled it.'
	@$(STAGE) build $(GO) build -ldflags '-s -w' -o "$$TEST_BUILT_BINARY" ./cmd/gopush
	@TESTENV=quick RAPID_CHECKS=$(QUICK_CHECKS) $(STAGE) -packages $(QUICK) $(QUICK_FLAGS) 'quick tests' $(GOTEST)

test-portable: ## Run "make test QUICK=all" in an imitation of macOS: no epoll, only 127.0.0.1 and no root (needs Linux)
	@GO="$(GO)" sh tools/imitate-mac.sh $(MAKE) --no-print-directory test QUICK=all

# The tests of the load generator find the servers that it measures in bin.
test-all race: export PATH := $(PATH):$(CURDIR)/bin
test-all race: export TESTENV = $(SELECTION)
LATER = RAPID_CHECKS=$(CHECKS) $(STAGE)

test-all: override QUICK := all
test-all: QUICK_CHECKS := 100
test-all: QUICK_FLAGS := -left-out bin/left-out.json -limit 10s
test-all: test stage-deps others ## Run the tests of CI, and install Redis, PostgreSQL and browsers for them (needs root on Debian 12)
	@$(LATER) -packages servers -only bin/left-out.json 'tests with servers' $(GOTEST)
	@$(LATER) -packages alone -only bin/left-out.json 'conformance of streams' $(GOTEST)
	@CGO_ENABLED=1 $(LATER) -packages race 'race detector' $(GOTEST) -race -p $$(($(PACKAGES) + 1))
	@$(STAGE)

others: stages
	CGO_ENABLED=1 $(STAGE) 'fault injection' $(GOTEST) -race -tags proof ./internal/testkit/fault
	CGO_ENABLED=1 $(STAGE) 'tools module' $(GO) -C tools test -count=1 -race -vet=off ./...

check: BESIDE_LINT := stage-deps
check: lint test-all ## Run "make lint" and "make test-all", which must pass before you push (needs root on Debian 12)

check-release: SELECTION := release
check-release: CHECKS := 100
# The browser tests run in two complete browsers, which can take 45 minutes on two cores.
check-release: PACKAGE_TIMEOUT := 90m
check-release: export CHROMIUM ?= chromium
check-release: check test-portable ## Run "make test-portable", and "make check" with its repetitions: the complete Chromium, Firefox, older releases and further seeds

LAST_RELEASE := $(firstword $(RELEASES))

check-packages: packages guest-deps bin/guest/disk bin/gopush-$(LAST_RELEASE) ## Run the packages and images in a virtual machine; ONLY=REGEXP selects tests (needs root on Debian 12)
	$(WITH_GO) sh test/packages/guest/files.sh $(LAST_RELEASE) bin/guest/files
	$(GO) test -count=1 -v -vet=off -timeout 0 -run '$(value ONLY)' ./test/packages -guest "$(CURDIR)/bin/guest"

guest-deps:
	@sh tools/deps.sh guest

bin/guest/disk: test/packages/guest/build.sh $(shell find test/packages/guest/root -type f)
	sh $< $(@D)

race: build deps others ## Run all tests with the race detector, including those that start servers (about 30 minutes)
	CGO_ENABLED=1 $(LATER) 'race detector' $(GO) test -json -count=1 -vet=off -race -timeout 45m ./...
	$(STAGE) -packages shortened 'embedded store' $(GOTEST)

deps: bin/nats-server bin/centrifuge $(RELEASES:%=bin/gopush-%) ## List and install the programs that the tests need besides Go
	@sh tools/deps.sh

# A test builds a missing release itself, but then the tests of several packages do so at once.
$(RELEASES:%=bin/gopush-%): bin/gopush-%: | bin
	@GO="$(GO)" sh tools/build-commit.sh $* $@

stages: | bin
	@echo 'Building the runner of the checks.'
	@$(GO) build -o bin/runner ./test/runner
	@rm -f bin/times.json

# The target stage-X makes X as a stage.
stage-%:
	@$(STAGE) $* $(MAKE) --no-print-directory OVERLAP= $*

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

soak: ## Connect and disconnect clients under load for DURATION (default 10m), and check for lost messages and leaks
	$(GO) test -count=1 -v -timeout 0 -run '^TestSoak$$' ./test/limits -soak $(DURATION)

proof: ## Inject faults under load for HOURS (default 1) and check the guarantees, in runs of EACH (default 2m); ONLY=REGEXP selects runs
	$(GO) test -count=1 -v -timeout 0 -run '^TestProof$$' ./test/proof -proof.hours $(HOURS) -proof.run $(EACH) -proof.seed $(SEED) -proof.only '$(value ONLY)' -proof.results testdata/results.jsonl
	$(GO) test -count=1 -run '^TestTables' ./test/proof -update

include tools/lint.mk tools/bench.mk
