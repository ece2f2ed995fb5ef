# The linters. The Makefile includes this file.

TOOL := $(GO) tool -modfile=tools/go.mod

# These packages have files with the build tag "proof".
PROOF := ./internal/testkit/fault ./internal/node

lint: stages ## Build the website, check the formatting, and run go vet for three operating systems, staticcheck, Prettier, ESLint, tsc, Ruff, mypy and the checks of the npm package
	@$(STAGE) lint-format $(MAKE) --no-print-directory lint-format
	@$(MAKE) --no-print-directory -j3 OVERLAP=1 BESIDE_LINT=$(BESIDE_LINT) stage-lint-staticcheck stage-lint-site stage-lint-package stage-lint-python

# Most linters use one core, so their stages overlap as far as these rules allow. "make check"
# installs the dependencies of the tests meanwhile.
ifdef OVERLAP
stage-lint-staticcheck: stage-lint-vet
stage-lint-site stage-lint-js stage-lint-python: stage-lint-deps
# The released versions reuse the packages that go vet has compiled.
stage-deps: stage-lint-deps stage-lint-vet
# Packing the npm package deletes and rebuilds the files that these stages read.
stage-lint-package: stage-lint-js $(BESIDE_LINT)
endif

.PHONY: lint lint-format lint-vet lint-staticcheck lint-deps lint-site lint-js lint-package lint-python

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

lint-staticcheck: export GOGC ?= 300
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
	tools/js/node_modules/.bin/prettier --check sdk/js examples
	tools/js/node_modules/.bin/eslint --config tools/js/eslint.config.js --ignore-pattern '**/*.timestamp-*' .
	tools/js/node_modules/.bin/tsc --project examples

lint-package: lint-deps
	tools/js/node_modules/.bin/publint --strict sdk/js
	tools/js/node_modules/.bin/attw --pack sdk/js

lint-python: lint-deps
	sh sdk/python/tasks.sh lint
