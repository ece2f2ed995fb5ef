# The simulation of whole nodes; see docs/internals/reliability.md. The Makefile includes this file.

.PHONY: simulate simulate-twice

simulate: ## Run clusters in simulated time under random faults, for DURATION (10m) of CPU time; SEED=7 SEEDS=1 repeats a run
	@$(GO) run ./test/simulation/simulate -go $(GO) -seed $(SEED) -seeds $(or $(SEEDS),0) -cpu $(DURATION) -jobs $(or $(SIMULATIONS),0) -- $(ARGS)

# These seeds include all four setups.
simulate-twice: ## Run ten seeds of the simulation twice each, and compare their traces
	@$(GO) run ./test/simulation/simulate -go $(GO) -seed 4 -seeds 10 -twice -cpu 1h
