# What one does with this repository. "make help" lists it.

GO       ?= go
TOOL     := $(GO) tool -modfile=tools/go.mod
FUZZTIME ?= 10m
COUNT    ?= 10
RUNS     ?= 3
PKG      ?= ./...
PREFIX   ?= /usr/local
DURATION ?= 10m
HOURS    ?= 1
SEED     ?= $(shell date +%s)

# Most tests wait for their servers most of the time. So one more package than cores runs at once,
# and each package runs ATONCE tests at once.
PACKAGES ?= $(shell expr 1 + $$(getconf _NPROCESSORS_ONLN))
ATONCE   ?= 4

# With -trimpath, the build cache does not depend on the folder of the clone, so all clones share it.
export GOFLAGS := -trimpath $(filter-out -trimpath,$(shell $(GO) env GOFLAGS))

# The checks reuse linked binaries whose input has not changed; see tools/linkcache.sh.
export LINKCACHE := $(shell $(GO) env GOCACHE)-gopush
lint test test-all race: export GOFLAGS := '-toolexec=sh "$(CURDIR)/tools/linkcache.sh"' $(GOFLAGS)

# Without this, each process with the race detector waits for a second before it ends. Tests start hundreds.
export GORACE := atexit_sleep_ms=0 $(GORACE)

# Random tests do the same each time. RAPID_SEED=0 has them do something else.
export RAPID_SEED ?= 1

.DEFAULT_GOAL := help
ifndef OVERLAP
.NOTPARALLEL:
endif
.PHONY: help run chat inbox answer build install sdk docs docs-serve screenshot deps test test-all others check check-release lint stages race redis-next fuzz soak proof bench measure grow peers-deps bench-peers bench-redis bench-cluster bench-keys bench-release bench-render packages FORCE

help: ## List these targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

run: build ## Build and start a node with its embedded store (ARGS="--log-level debug")
	@exec bin/gopush serve $(ARGS)

chat: build ## Start the example chat, with its own node (needs Node.js)
	@sh tools/deps.sh examples >/dev/null
	@exec node examples/chat/server.js

inbox: build ## Start the example inbox, with its own node (needs Node.js)
	@sh tools/deps.sh examples >/dev/null
	@exec node examples/inbox/server.js

answer: build ## Start the example of AI answers, with its own node (needs Node.js)
	@sh tools/deps.sh examples >/dev/null
	@exec node examples/answer/server.js

build: ## Build bin/gopush as a static binary
	CGO_ENABLED=0 $(GO) build -trimpath -o bin/gopush ./cmd/gopush

install: build ## Install gopush and its man page below PREFIX (/usr/local); DESTDIR is put before PREFIX
	mkdir -p "$(DESTDIR)$(PREFIX)/bin" "$(DESTDIR)$(PREFIX)/share/man/man1"
	install -m 755 bin/gopush "$(DESTDIR)$(PREFIX)/bin/gopush"
	install -m 644 packaging/gopush.1 "$(DESTDIR)$(PREFIX)/share/man/man1/gopush.1"

sdk: bin ## Pack the JavaScript package into bin, from where "npm install" takes it (needs Node.js)
	@sh tools/deps.sh sdk >/dev/null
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

packages: bin/packages ## Build the packages, archives, container directory and npm package of the last commit into dist
	@rm -rf dist
	bin/packages dist

# RELEASES has the commits of the released versions, newest first.
RELEASES := $(shell awk '/^[0-9]/ { print $$2 }' internal/testkit/server/releases.txt)

deps: bin/nats-server bin/centrifuge $(RELEASES:%=bin/gopush-%) ## List and install the programs that the tests need besides Go
	@sh tools/deps.sh

# STAGE runs a command under a name, and reports its time; see "go doc ./test/runner". The results
# of tests are never cached, because the tests of the built binary do not name its sources.
# "make lint" runs vet.
STAGE  := bin/runner -times bin/times.json
GOTEST := $(GO) test -json -count=1 -vet=off -timeout 30m

stages: | bin
	@$(GO) build -o bin/runner ./test/runner
	@rm -f bin/times.json

# The tests of these packages start servers. They run without the race detector, which the tests of
# the other packages apply to the same code. The packages that take longest come first.
SERVERS := ./test/cluster ./test/proof ./test/browser ./test/clients ./test/limits ./test/apps ./test/postgres ./test/docs \
	./test/contract ./test/node ./test/admin ./test/deploy ./test/redis ./test/compat ./cmd/gopush ./test/access ./test/streams \
	./test/backends ./test/pusher

# The conformance suite of Durable Streams checks expiry times to within half a second, so no other
# package runs beside it.
ALONE := ./test/streams

# These packages begin first, so that the end of a run does not wait for one of them. The tests of
# the registries mostly wait, so they alternate with others, and one more package runs at once.
LONGEST := ./internal/cluster/instore ./internal/gateway ./internal/cluster/zookeeper ./internal/store/pebble \
	./internal/cluster/etcd ./internal/store/redis ./internal/store/postgres ./internal/store/transfer ./internal/tool/bench

# In the quick run, end-to-end tests, which mostly wait, alternate with tests that mostly compute.
QUICK := ./internal/gateway ./internal/store/pebble ./test/node ./internal/tool/bench ./test/apps ./test/clients \
	./cmd/gopush ./test/admin ./internal/node ./test/access ./test/limits ./...

# These packages run fewer rounds with the race detector, so they run without it too.
FULL := ./internal/store/pebble

# The code of these packages starts no goroutines, so the race detector would only slow it down.
SEQUENTIAL := . ./internal/config ./internal/cluster/ring ./internal/namespace ./internal/tool/centrifugo ./internal/wire/...

test test-all: export TEST_BUILT_BINARY := $(CURDIR)/bin/test/default/gopush

test: stages ## Run the quick tests, which need only Go, and list the tests that were left out
	@$(STAGE) build $(GO) build -ldflags '-s -w' -o "$$TEST_BUILT_BINARY" ./cmd/gopush
	@TESTENV=quick $(STAGE) $(QUICK_FLAGS) 'quick tests' $(GOTEST) -p $(PACKAGES) -parallel $(ATONCE) $(QUICK)

# The tests of the load generator find the servers that it measures in bin.
test-all race: export PATH := $(PATH):$(CURDIR)/bin
test-all race: export TESTENV = $(SELECTION)
SELECTION := all

# After the quick run, each test of the library rapid tries this many inputs.
CHECKS := 25

test-all: QUICK_FLAGS := -left-out bin/left-out.json -limit 10s
test-all: REST = RAPID_CHECKS=$(CHECKS) $(STAGE) -only bin/left-out.json
test-all: test others ## Run "make test", then install the dependencies of the other tests and run them and the race detector
	$(STAGE) dependencies $(MAKE) --no-print-directory deps
	@$(REST) 'tests with servers' $(GOTEST) -p $(PACKAGES) -parallel $(ATONCE) $(filter-out $(ALONE),$(SERVERS)) $(FULL) $(SEQUENTIAL)
	@$(REST) 'conformance of streams' $(GOTEST) -parallel $(ATONCE) $(ALONE)
	@RAPID_CHECKS=$(CHECKS) $(STAGE) 'race detector' $(GOTEST) -race -p $$(($(PACKAGES) + 1)) -parallel $(ATONCE) $(LONGEST) $(filter-out $(shell $(GO) list $(SERVERS) $(SEQUENTIAL)),$(shell $(GO) list ./...))
	@$(STAGE)

others: stages
	$(STAGE) 'fault injection' $(GOTEST) -race -tags proof ./internal/testkit/fault
	$(STAGE) 'tools module' $(GO) -C tools test -race ./...

check: BESIDE_LINT := stage-deps
check: lint test-all ## Run all checks that must pass before you push

check-release: SELECTION := release
check-release: CHECKS := 100
check-release: export CHROMIUM ?= chromium
check-release: check ## Run "make check" with its repetitions: the complete Chromium, Firefox, older releases and further seeds

# Packages with files for make proof alone.
PROOF := ./internal/testkit/fault ./internal/node

lint: stages ## Build the website, check the formatting, and run go vet for three operating systems, staticcheck, ESLint, tsc and the checks of the npm package
	@$(STAGE) lint-format $(MAKE) --no-print-directory lint-format
	@$(MAKE) --no-print-directory -j3 OVERLAP=1 BESIDE_LINT=$(BESIDE_LINT) stage-lint-staticcheck stage-lint-site stage-lint-package

# The target stage-X makes X as a stage. Most linters use one core, so their stages overlap as far
# as the rules below allow. "make check" installs the dependencies of the tests meanwhile.
stage-%:
	@$(STAGE) $* $(MAKE) --no-print-directory OVERLAP= $*

stage-lint-staticcheck: stage-lint-vet
stage-lint-site stage-lint-js: stage-lint-deps
# Installing the C compiler would disturb a go command that is running.
stage-deps: stage-lint-deps stage-lint-staticcheck
# Packing the npm package deletes and rebuilds the files that these stages read.
stage-lint-package: stage-lint-js $(BESIDE_LINT)

.PHONY: lint-format lint-vet lint-staticcheck lint-deps lint-site lint-js lint-package

lint-format:
	@unformatted=$$($(TOOL) gofumpt -l .) && test -z "$$unformatted" || \
		{ echo "run 'go tool -modfile=tools/go.mod gofumpt -w .' for:" $$unformatted; exit 1; }

lint-vet:
	$(GO) vet ./...
	$(GO) vet -tags proof $(PROOF)
	for os in darwin windows; do export GOOS=$$os; \
		$(GO) vet $$($(GO) list -f '{{if .IgnoredGoFiles}}{{.ImportPath}}{{end}}' ./...) || exit 1; \
	done # where something differs there; what they import is compiled
	$(GO) -C tools vet ./...
	$(GO) -C test/clients/phones vet .

lint-staticcheck:
	$(TOOL) staticcheck ./...
	$(TOOL) staticcheck -tags proof $(PROOF)
	$(GO) -C tools tool staticcheck ./...
	program=$$($(TOOL) -n staticcheck) && cd test/clients/phones && "$$program" .

# This compiles the JavaScript package, and thereby checks its types.
lint-deps:
	@sh tools/deps.sh lint

lint-site: docs
	tools/js/node_modules/.bin/tsc --project tools/site

# The pattern matches a temporary file of the website's build.
lint-js: lint-deps
	tools/js/node_modules/.bin/prettier --check .
	tools/js/node_modules/.bin/eslint --config tools/js/eslint.config.js --ignore-pattern '**/*.timestamp-*' .
	tools/js/node_modules/.bin/tsc --project examples

lint-package: lint-deps
	tools/js/node_modules/.bin/publint --strict sdk/js
	tools/js/node_modules/.bin/attw --pack sdk/js

race: deps others ## Run all tests with the race detector, including those that start servers (about 30 minutes)
	$(STAGE) 'race detector' $(GOTEST) -race -timeout 45m ./...
	$(STAGE) 'embedded store' $(GOTEST) $(FULL)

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

proof: ## Inject faults under load for HOURS (default 1) and check the guarantees; ONLY=REGEXP selects runs
	$(GO) test -count=1 -v -timeout 0 -run '^TestProof$$' ./test/proof -proof.hours $(HOURS) -proof.run 2m -proof.seed $(SEED) -proof.only '$(value ONLY)' -proof.results testdata/results.jsonl
	$(GO) test -count=1 -run '^TestTables' ./test/proof -update

bench: ## Run every benchmark COUNT times (default 10); compare two outputs with benchstat
	$(GO) test -run '^$$' -bench . -benchmem -count $(COUNT) $(PKG)

measure: build bin/floor ## Run the main loads of "gopush bench" on a single node (about 10 minutes)
	bin/gopush bench broadcast --runs 5 --subject floor,gopush --protocol tcp,ws
	bin/gopush bench unicast --runs 5
	bin/gopush bench unicast --runs 5 -n 64 -p 64 --expire 3600
	bin/gopush bench mixed
	bin/gopush bench resume
	bin/gopush bench connect --subject floor,gopush --protocol tcp,ws
	bin/gopush bench idle --protocol tcp,ws

grow: build ## Measure whether a node slows down as its embedded store grows (about 10 minutes, 8 GiB of disk)
	bin/gopush bench grow

bench-peers: build bin/floor bin/nats-server bin/centrifuge bin/durable-streams-reference bin/durable-streams-caddy bin/peers ## Compare a node with other servers, RUNS times each (default 3; about 45 minutes); ONLY=REGEXP selects loads
	bin/peers -runs $(RUNS) -only '$(value ONLY)' run

bench-redis: build bin/peers ## Run only the part of bench-peers that compares Redis commands with redis-server (about 3 minutes)
	bin/peers -runs $(RUNS) -only '^redis-' run

bench-cluster: build bin/peers ## Run only the cluster part of bench-peers (about 4 minutes)
	bin/peers -runs $(RUNS) -only '^cluster-' run

bench-keys: build bin/centrifuge bin/peers ## Run only the part of bench-peers with many keys in Redis or PostgreSQL (about 5 minutes)
	bin/peers -runs $(RUNS) -only '^keys-' run

bench-release: RUNS = 5
bench-release: build bin/gopush-release bin/peers ## Compare the main loads with the last release, or with RELEASE=COMMIT, and fail if one has become slower (about 3 minutes); ONLY=REGEXP selects loads
	@echo "Comparing the working tree with $(RELEASE): $$(bin/gopush-release --version)"
	bin/peers -runs $(RUNS) -only '$(value ONLY)' release bin/gopush-release

bench-render: bin/peers ## Write the tables and plots of the benchmarks from bench/results
	bin/peers render

peers-deps: bin/floor bin/nats-server bin/centrifuge bin/durable-streams-reference bin/durable-streams-caddy ## Install the servers that bench-peers compares with a node
	@sh tools/deps.sh peers

bin:
	@mkdir -p $@

bin/nats-server: tools/go.mod
	CGO_ENABLED=0 $(GO) build -modfile=tools/go.mod -o $@ github.com/nats-io/nats-server/v2

bin/centrifuge: FORCE
	CGO_ENABLED=0 $(GO) -C tools build -o ../bin/centrifuge ./centrifuge

bin/durable-streams-reference: tools/durablestreams/package-lock.json | bin
	npm ci --prefix tools/durablestreams --ignore-scripts --no-audit --no-fund --silent
	ln -sf ../tools/durablestreams/serve.js $@
	touch $@

bin/durable-streams-caddy:
	GOBIN=$(CURDIR)/bin CGO_ENABLED=0 $(GO) install github.com/durable-streams/durable-streams/packages/caddy-plugin/cmd/caddy@v0.0.0-20260116005712-42bf4d3b3e45
	mv bin/caddy $@

# The default is the release with which the tests check compatibility.
RELEASE ?= $(firstword $(RELEASES))

bin/gopush-release: FORCE | bin
	CGO_ENABLED=0 GO="$(GO)" sh tools/build-commit.sh '$(RELEASE)' $@

# A test builds a missing release itself, but then the tests of several packages do so at once.
$(RELEASES:%=bin/gopush-%): bin/gopush-%: | bin
	@GO="$(GO)" sh tools/build-commit.sh $* $@

bin/peers: FORCE
	$(GO) -C tools build -o ../bin/peers ./peers

bin/packages: FORCE
	$(GO) -C tools build -o ../bin/packages ./packages

bin/floor: bench/floor.c
	@mkdir -p bin
	$(CC) -O2 -Wall -Wextra -o $@ $<
