# The benchmarks, and the servers with which they compare a node. The Makefile includes this file.

COUNT ?= 10
# With 0, each load has as many runs as it needs.
RUNS  ?= 0

# The default is the release with which the tests check compatibility.
RELEASE ?= $(firstword $(RELEASES))

.PHONY: bench grow bench-peers bench-million bench-release bench-width bench-sizes bench-app bench-tls bench-pages bench-room bench-room-release bench-sdks bench-render peers-deps

bench: ## Run every benchmark COUNT times (default 10); compare two outputs with benchstat
	$(GO) test -run '^$$' -bench . -benchmem -count $(COUNT) $(PKG)

USERS ?= 10000
grow: build bin/appload ## Measure the size of each store with USERS users (default 10000; about 2 minutes)
	bin/appload -in-flight 32 $(ARGS) grow:$(USERS)

bench-peers: build bin/gopush-bench bin/nats-server bin/centrifuge bin/durable-streams-reference bin/durable-streams-caddy bin/crowd bin/peers ## Compare a node with other servers (about 18 minutes); ONLY=REGEXP selects loads, and RUNS=N sets their runs
	bin/peers -runs $(RUNS) -only '$(value ONLY)' run

SUBSCRIBERS ?= 1000000
bench-million: build bin/million ## Hold a million SUBSCRIBERS on one node in an emulated machine, and print its memory (needs Debian and 13 GB of memory; about 30 minutes)
	@sh tools/deps.sh million
	sh tools/million/run.sh $(SUBSCRIBERS)

bench-release: RUNS = 5
bench-release: build bin/gopush-bench bin/gopush-release bin/peers ## Compare the main loads with the last release, or with RELEASE=COMMIT, and fail if one has become slower (about 3 minutes); ONLY=REGEXP selects loads
	@echo "Comparing the working tree with $(RELEASE): $$(bin/gopush-release --version)"
	bin/peers -runs $(RUNS) -only '$(value ONLY)' release bin/gopush-release

bench-width: deps-ci ## Time every command, route and Redis command and the SDKs' main calls beside a floor, and list the worst ratios (about 2 minutes); ONLY=REGEXP selects calls
	TESTENV=release $(GO) test -count=1 -v ./bench/width -run TestWidth -only '$(value ONLY)'

bench-sizes: RUNS = 3
bench-sizes: deps-ci ## Send messages of 2, 16 and 500 kB through each protocol beside Redis, RUNS times each, and list the worst ratios (about 10 minutes); ONLY=REGEXP selects rows
	TESTENV=release $(GO) -C bench/width test -count=1 -timeout 0 -run TestSizes -rounds $(RUNS) -only '$(value ONLY)'

bench-app: build bin/gopush-release bin/appload ## Measure the load of an app with inboxes, beside the last release and a table in PostgreSQL; ARGS selects stores, loads and sizes (see bin/appload -h)
	bin/appload -gopush bin/gopush-release,bin/gopush $(ARGS)

# With ARGS, a comparison only prints its results, because the manual states their conditions.
bench-tls: build bin/centrifuge bin/appload bin/peers ## Compare the setup of "gopush init --domain" with other servers that use TLS, and write the table (about 3 minutes)
	bin/appload -stores pebble -in-flight 16 -servers gopush,gopush-plain,centrifuge,mosquitto,nchan $(or $(ARGS),-table tls) compare:3000:5
	bin/peers render

COMPARE_PAGES = bin/appload -stores pebble -in-flight 16 -servers gopush,mercure,nchan

bench-pages: build bin/mercure bin/appload ## Compare page views, reconnects and broadcasts with Mercure and Nchan, and write the tables (about 4 minutes)
	$(COMPARE_PAGES) $(or $(ARGS),-table pages) pages:3000:5
	$(COMPARE_PAGES) $(or $(ARGS),-table pages-h2) pages-h2:3000:5

COMPARE_ROOM = bin/appload -stores pebble -in-flight 16

ROOM_SERVERS = gopush,centrifuge,gopush-interval,centrifuge-delay-deflate

bench-room: build bin/centrifuge bin/appload bin/peers ## Compare two sizes of a crowded room with the Centrifuge library, and write the tables (about 3 minutes)
	$(COMPARE_ROOM) -servers $(ROOM_SERVERS) $(or $(ARGS),-table room-equal) room:1000:40
	$(COMPARE_ROOM) -servers $(ROOM_SERVERS) $(or $(ARGS),-table room) room:5000:200
	bin/peers render

bench-room-release: build bin/gopush-release bin/appload ## Compare small rooms, private messages and broadcasts with the last release (about 2 minutes)
	$(COMPARE_ROOM) -servers gopush=bin/gopush,gopush=bin/gopush-release -rows 'without receipts|private' room:33:2000 room:130:2000 compare:2000:5

bench-sdks: build bin/sdks bin/python-bench bin/peers ## Compare the SDKs with go-redis, rueidis, ioredis and redis-py, and write the table (needs "make deps"; about 5 minutes)
	@sh tools/deps.sh sdk >/dev/null
	bin/peers -runs $(RUNS) sdks

bench-render: bin/peers ## Write the tables of the benchmarks, and the README's table and picture, from bench/results
	bin/peers render

peers-deps: bin/nats-server bin/centrifuge bin/durable-streams-reference bin/durable-streams-caddy ## Install the servers that bench-peers compares with a node
	@sh tools/deps.sh peers

bin/gopush-bench: FORCE
	$(GO) build -o $@ ./bench/cmd/gopush-bench

bin/sdks: FORCE
	$(GO) build -o $@ ./bench/sdks

CONDA ?= $(firstword $(shell command -v micromamba || command -v mamba) conda)
bin/python-bench: bench/sdks/environment.txt | bin
	rm -rf $@
	$(CONDA) create -y -q -p $(CURDIR)/$@ --override-channels -c conda-forge --file $<

bin/nats-server: tools/go.mod
	$(GO) build -modfile=tools/go.mod -o $@ github.com/nats-io/nats-server/v2

bin/durable-streams-reference: tools/durablestreams/package-lock.json | bin
	npm ci --prefix tools/durablestreams --ignore-scripts --no-audit --no-fund --silent
	ln -sf ../tools/durablestreams/serve.js $@
	touch $@

# The plugin's version of Caddy panics with the new implementation of package json.
bin/durable-streams-caddy:
	GOEXPERIMENT=nojsonv2 GOBIN=$(CURDIR)/bin $(GO) install github.com/durable-streams/durable-streams/packages/caddy-plugin/cmd/caddy@v0.0.0-20260116005712-42bf4d3b3e45
	mv bin/caddy $@

# Mercure is under the AGPL, so it is built as its own program, and no module of gopush requires it.
# "go install" refuses a module with a replace directive, hence the empty module.
# MERCURE_UPGRADES can list newer versions of its dependencies, each as MODULE@VERSION.
MERCURE := github.com/dunglas/mercure/caddy/mercure
bin/mercure: | bin
	mkdir -p $@-build
	echo 'module hub' >$@-build/go.mod
	$(GO) -C $@-build get $(MERCURE)@v1.1.7 $(MERCURE_UPGRADES)
	$(GO) -C $@-build build -tags nobadger,nomysql,nopgx -o ../mercure $(MERCURE)
	rm -r $@-build

bin/gopush-release: FORCE | bin
	GO="$(GO)" sh tools/build-commit.sh '$(RELEASE)' $@
