# Shortcuts for developers. The scripts in dev/ do the work.

SEEDS ?= 100000
FAULTS ?= 50
FUZZ_SECONDS = $(or $(SECONDS),60)

.DEFAULT_GOAL := help
.PHONY: help install dist demo check test test-e2e test-elle test-disks soak bench bench-measures bench-full bench-core fuzz lint fmt clean-cache

help: ## show this help
	@echo "KvCluster: a strongly consistent key-value store for Kubernetes"
	@echo
	@sed -n 's/^\([a-z0-9-]*\):.*## \(.*\)/  make \1|\2/p' Makefile | awk -F'|' '{ printf "%-22s %s\n", $$1, $$2 }'

install: ## build kv-node, kvctl and kv-sql, and install them into BINDIR, by default ~/.cargo/bin
	@dev/install $(if $(BINDIR),"$(BINDIR)")

dist: ## build an archive of the programs, the images and the packaged chart, with full optimisation
	@dev/dist

check: ## for everyday work: lints, all but the slow tests, and short simulations
	@dev/test --quick

test: ## install missing tools, then run all checks and tests, as CI does (root)
	@dev/test

demo: ## try KvCluster on Kubernetes: the cluster of KUBECONFIG, or one started here (root)
	@dev/demo

test-e2e: ## run all tests on Kubernetes, on the same cluster as the demo
	@dev/e2e full

test-elle: ## look for anomalies in transactions on real processes, with FAULTS=50 kills and partitions
	@dev/build
	@KVCLUSTER_ELLE_FAULTS=$(FAULTS) dev/cargo test --workspace --locked --features e2e-tests/kubernetes --test integration elle:: -- --include-ignored

test-disks: ## fill small disks for as long as an hour of clients would, where "make test" does a part of that (root)
	@dev/build
	@KVCLUSTER_FULL_LENGTH=1 dev/cargo test --workspace --locked --features e2e-tests/kubernetes --test integration -- rocks::small:: small_disks

soak: ## run SEEDS=100000 simulations; resumes where the last run stopped
	@dev/soak $(SEEDS)

bench: ## compare with etcd, 3 runs of 10 s per row: about half an hour
	@dev/bench compare

bench-measures: ## briefly measure failover, overload, a new learner and memory (root)
	@dev/bench failover --tries 3
	@dev/bench overload --seconds 20
	@dev/bench catch-up --keys 65536
	@dev/bench memory --keys 200000

bench-full: ## run all benchmarks in full length: about a day (root)
	@dev/bench compare --full --runs 5 --seconds 60 --warm-up 10 --plot $${TMPDIR:-/tmp}/throughput-latency.svg
	@dev/bench compare --sync-delay 1000
	@dev/bench bank --runs 3
	@dev/bench failover
	@dev/bench overload
	@dev/bench catch-up
	@dev/bench memory

bench-core: ## benchmark the consensus core alone
	@dev/cargo run --locked --profile dist -p raft --example bench

fuzz: ## run each fuzz target for SECONDS=60
	@dev/fuzz $(FUZZ_SECONDS)

lint: ## check formatting and lints
	@dev/lint

fmt: ## format all code
	@dev/cargo fmt --all

clean-cache: ## delete build artifacts and other cached files
	@dev/clean-cache
