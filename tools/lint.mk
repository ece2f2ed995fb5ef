# The linters. The Makefile includes this file.

TOOL := $(GO) tool -modfile=tools/go.mod

# These packages have files with the build tag "proof".
PROOF := ./internal/base/promise ./internal/channel ./internal/node ./internal/testkit/fault

lint: ## Build the website, check the formatting, and run go vet, staticcheck, Prettier, ESLint, tsc, Ruff, mypy and the checks of the npm package
	@$(MAKE) --no-print-directory -k -j3 OVERLAP=1 lint-format lint-vet lint-staticcheck lint-site lint-js lint-package lint-python

# Most linters use one core, so they overlap as far as these rules allow.
ifdef OVERLAP
lint-staticcheck: lint-vet
# gofumpt walks the folders that npm fills.
lint-deps: lint-format
docs: lint-deps
# Packing the npm package deletes and rebuilds the files that these linters read.
lint-package: lint-js
endif

.PHONY: lint lint-format lint-vet lint-systems lint-staticcheck lint-deps lint-site lint-js lint-package lint-python

lint-format:
	@unformatted=$$($(TOOL) gofumpt -l .) && test -z "$$unformatted" || \
		{ echo "run 'go tool -modfile=tools/go.mod gofumpt -w .' for:" $$unformatted; exit 1; }

lint-vet:
	$(GO) vet ./...
	$(GO) vet -tags $(TAGS),proof $(PROOF)
	$(GO) -C tools vet ./...
	$(GO) -C test/clients/phones vet .
	$(GO) -C examples/courier vet .

# This vets the packages that differ on other systems, and thereby compiles what they import.
lint-systems:
	for os in darwin windows; do export GOOS=$$os; \
		$(GO) vet $$($(GO) list -f '{{if .IgnoredGoFiles}}{{.ImportPath}}{{end}}' ./...) || exit 1; \
	done

lint-staticcheck: export GOGC ?= 300
lint-staticcheck:
	$(TOOL) staticcheck ./...
	$(TOOL) staticcheck -tags $(TAGS),proof $(PROOF)
	$(GO) -C tools tool staticcheck ./...
	program=$$($(TOOL) -n staticcheck) && cd test/clients/phones && "$$program" .
	program=$$($(TOOL) -n staticcheck) && cd examples/courier && "$$program" .

# This compiles the JavaScript package, and thereby checks its types.
lint-deps:
	@sh tools/deps.sh lint

lint-site: docs
	sdk/js/node_modules/.bin/tsc --project tools/site

# The pattern matches a temporary file of the website's build.
lint-js: lint-deps
	tools/js/node_modules/.bin/prettier --check sdk/js examples
	tools/js/node_modules/.bin/eslint --config tools/js/eslint.config.js --ignore-pattern '**/*.timestamp-*' .
	sdk/js/node_modules/.bin/tsc --project examples

lint-package: lint-deps
	tools/js/node_modules/.bin/publint --strict sdk/js
	tools/js/node_modules/.bin/attw --pack sdk/js

lint-python: lint-deps
	sh sdk/python/tasks.sh lint
