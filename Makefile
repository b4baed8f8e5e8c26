# One configuration for everything that runs: release. `make core` leaves out what needs heavy
# libraries (Admin, apus) and builds and tests the rest quickly.

SWIFT ?= swift
CORE = APUS_CORE=1 $(SWIFT)
SWIFT_FILES = Package.swift Sources Tests Perf

.DEFAULT_GOAL := test
.PHONY: run test conformance core deps format lint docs data fuzz sanitize bench bench-check \
	bench-baselines clients mutants simulate simulate-coverage simulate-sessions simulate-cluster \
	simulate-ranges simulate-groups simulate-gossip soak cluster-test any-node failover crashes \
	power-cuts cluster-slice bad-input elections bench-targets cluster-soak cluster-costs \
	compatibility differential fuzz-files

run: deps ## serve on loopback; ARGS="…" are passed on
	$(SWIFT) run -c release apus serve $(ARGS)

test: deps ## every test; FILTER=Name for some
	$(SWIFT) build -c release --build-tests
	$(SWIFT) test -c release --skip-build $(if $(FILTER),--filter $(FILTER))

core: deps ## everything up to Broker, without heavy libraries
	$(CORE) build -c release --build-tests --build-path .build-core
	$(CORE) test -c release --skip-build --build-path .build-core $(if $(FILTER),--filter $(FILTER))

deps:
	@Packaging/install-deps.sh

format:
	$(SWIFT) format format --in-place --parallel --recursive $(SWIFT_FILES)

lint: .build-lint/installed ## swift format, shellcheck, ruff and mypy
	@Packaging/install-deps.sh --lint
	$(SWIFT) format lint --strict --parallel --recursive $(SWIFT_FILES)
	Packaging/lint-scripts.sh

# Debian 12 has no ruff, so ruff and mypy come from PyPI, into a virtual environment.
.build-lint/installed: Packaging/lint-requirements.txt
	Packaging/install-deps.sh --lint
	python3 -m venv --clear .build-lint
	.build-lint/bin/pip install --quiet --disable-pip-version-check --requirement $<
	touch $@

docs: deps ## writes the generated pages (Docs/CONFORMANCE.md, Docs/CONFIGURATION.md)
	APUS_CORE=1 $(SWIFT) build -c release --build-tests --build-path .build-core
	APUS_WRITE_DOCS=1 $(CORE) test -c release --skip-build --build-path .build-core \
		--filter 'Tidy|OptionTests'

data: ## VERSION=x.y.z: keeps a data directory of this version, for later ones to open
	APUS_WRITE_DATA=$(VERSION) $(MAKE) core FILTER=EarlierDataTests

fuzz: deps ## TARGET=name [SEED=n]
	$(CORE) run -c release --build-path .build-core fuzz $(TARGET) $(SEED)

FILE_READERS = rules mosquitto-acl bans passwords api-keys

fuzz-files: deps ## the readers of rules, bans, passwords and keys, 10 minutes in all [EACH=seconds] [SEED=n]
	$(CORE) build -c release --build-path .build-core --product fuzz
	for target in $(FILE_READERS); do \
		.build-core/release/fuzz $$target $(or $(SEED),random) $(or $(EACH),120) || exit 1; \
	done

differential: ## random ACL files must mean the same to mosquitto and Apus [ARGS="--rounds 20"]
	Packaging/install-deps.sh --mosquitto
	$(SWIFT) build -c release --product apus
	Tests/Access/mosquitto_differential.py $(ARGS)

compatibility: deps ## released data must open, and the released interface must still exist
	$(SWIFT) build -c release --product apus
	Tests/Compatibility/released.py .build/release/apus

sanitize: deps ## AddressSanitizer, then ThreadSanitizer, over everything up to Broker
	ASAN_OPTIONS=detect_leaks=0 $(CORE) test --sanitize=address --build-path .build-address \
		$(if $(FILTER),--filter $(FILTER))
	$(CORE) test --sanitize=thread --build-path .build-thread $(if $(FILTER),--filter $(FILTER))

conformance: deps ## every statement on both pollers, on ranges that lose and delay, on disk, and on three nodes
	$(CORE) build -c release --build-tests --build-path .build-core
	APUS_CONFORMANCE_HOSTS=epoll,uring,faulty,disk,cluster $(CORE) test -c release --skip-build \
		--build-path .build-core --filter Conformance

BENCH = $(CORE) run -c release --build-path .build-core apus-bench

bench: deps ## [SCENARIO=name]: time, allocations and references of single operations
	$(BENCH) $(SCENARIO)

bench-check: deps ## fails above a ceiling of Perf/Baselines/micro.txt: instructions, mallocs, references
	$(BENCH) check

bench-baselines: deps ## writes what is measured as the new ceilings
	$(BENCH) baselines

bench-targets: ## the table of Docs/PERFORMANCE.md: MQLOAD=path [ARGS="--only fan"]
	Packaging/install-deps.sh --clients
	$(SWIFT) build -c release --product apus
	$(SWIFT) build -c release --product apus-perf
	Perf/targets.py --mqload $(MQLOAD) $(ARGS)

simulate: deps ## ranges on 3 and on 5 nodes under faults, a process each [SEEDS=n] [SEED=first]
	$(CORE) build -c release --build-path .build-core --product simulate-ranges
	@run() { .build-core/release/simulate-ranges $(or $(SEED),1) $(or $(SEEDS),100) $$1; }; \
	run 3 & three=$$!; run 5; five=$$?; wait $$three && exit $$five

simulate-coverage: deps ## how many lines of the replicated core the simulations run through
	Tests/Simulation/coverage.sh

simulate-sessions: deps ## one node's clients, sessions and loops [SEED=n]
	$(CORE) run -c release --build-path .build-core simulate $(SEED)

simulate-cluster: deps ## 3, 5 and 7 nodes under faults, on all processors [SEEDS=n] [SEED=first]
	$(CORE) build -c release --build-path .build-core --product simulate
	Tests/Simulation/cluster.sh .build-core/release/simulate $(or $(SEED),1) $(or $(SEEDS),20)

simulate-ranges: deps ## replicated ranges under faults [SEED=n] [COUNT=n] [NODES=n]
	$(CORE) run -c release --build-path .build-core simulate-ranges $(SEED) $(COUNT) $(NODES)

simulate-groups: deps ## single Raft groups under faults [SEED=n] [COUNT=n] [REPLICAS=n]
	$(CORE) run -c release --build-path .build-core simulate-groups $(SEED) $(COUNT) $(REPLICAS)

simulate-gossip: deps ## membership under faults [SEED=n] [COUNT=n] [NODES=n], or figures: SEED=measure
	$(CORE) run -c release --build-path .build-core simulate-gossip $(SEED) $(COUNT) $(NODES)

cluster-test: ## as root: clusters in network namespaces under all faults [NODES="3 5"] [SEEDS=1] [ARGS="--rounds 100"]
	Packaging/install-deps.sh --cluster
	$(SWIFT) build -c release --product apus
	$(SWIFT) build -c release --product check-history
	for nodes in $(or $(NODES),3 5); do for seed in $(or $(SEEDS),1); do \
		Tests/Checker/cluster.py --nodes $$nodes --voters $$nodes --seed $$seed --faults all \
			--mqload $(ARGS) || exit 1; \
	done; done

cluster-slice: ## a short part of cluster-test, with what `make test` has built; skipped where it cannot run
	@if Packaging/install-deps.sh --cluster; then \
		Tests/Checker/cluster.py --faults kill,stop,rolling,cut,bridge,loss,delay,clock \
			--rate 150 --busy --may-skip; \
	else echo "skipped: the tools for network namespaces cannot be installed"; fi

bad-input: ## as root: garbage, wrong keys, copied nodes and full disks in a cluster [ARGS=case]
	Packaging/install-deps.sh --cluster
	$(SWIFT) build -c release --product apus
	Tests/Checker/badinput.py $(ARGS)

elections: deps ## false elections of three nodes, in an hour [ARGS="--seconds 600 --cpu 80"]
	$(SWIFT) build -c release --product apus
	Tests/Checker/elections.py $(ARGS)

clients: ## other people's MQTT clients against apus
	Packaging/install-deps.sh --clients
	$(SWIFT) build -c release --product apus
	Tests/Conformance/clients.sh

mutants: deps ## each single mutation must be caught by a test
	Tests/Mutants/run.sh $(ARGS)

soak: deps ## the oracle of mqload against apus, several seeds; skipped without mqload
	$(SWIFT) build -c release --product apus
	Tests/Conformance/soak.sh $(ARGS)

cluster-soak: deps ## the same against three nodes, each connection to any of them [ARGS="--seeds 10"]
	$(SWIFT) build -c release --product apus
	Tests/Checker/soak.py $(ARGS)

cluster-costs: deps ## CPU and latency of a message on three nodes; skipped without mqload
	$(SWIFT) build -c release --product apus
	Tests/Checker/costs.py $(ARGS)

any-node: deps ## three nodes: what holds at one holds at all [ARGS="--subscriptions 100000"]
	$(SWIFT) build -c release --product apus
	Tests/Checker/anynode.py $(ARGS)

failover: deps ## how long stored sessions are without messages when their node is killed [ARGS="--rounds 50"]
	$(SWIFT) build -c release --product apus
	Tests/Checker/failover.py $(ARGS)

crashes: deps ## stored sessions get what was acknowledged before a kill [ROUNDS=n] [ARGS=--power]
	$(SWIFT) build -c release --product apus
	Tests/PowerCut/stored.py --rounds $(or $(ROUNDS),5) $(ARGS)

power-cuts: deps ## apus loses its power under random clients [ROUNDS=n]
	$(SWIFT) build -c release --product apus
	$(SWIFT) build -c release --product check-history
	Tests/PowerCut/run.sh $(ROUNDS)

.PHONY: examples
examples: ## as root: runs the shell examples of README.md and the manual; skipped otherwise
	Packaging/install-deps.sh --examples
	$(SWIFT) build -c release --product apus
	Tests/Examples/run_examples.py .build/release/apus
