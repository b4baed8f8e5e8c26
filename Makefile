# `make help` lists the targets. Everything is built in release mode, except for `debug-seeds` and
# `sanitize`. CORE leaves out the modules that need large libraries (Admin, apus).

SWIFT ?= swift
# Further flags of every release build, such as "-debug-info-format none".
SWIFT_FLAGS ?=
RELEASE = $(strip -c release $(SWIFT_FLAGS))
CORE = APUS_CORE=1 $(SWIFT)
SWIFT_FILES = Package.swift Sources Tests Perf
CONSOLE_FILES = Sources/Admin/Resources/Console

.DEFAULT_GOAL := test
.PHONY: run test conformance core deps format lint docs data fuzz sanitize bench bench-check \
	bench-baselines clients mutants simulate simulate-coverage simulate-sessions simulate-cluster \
	simulate-ranges simulate-groups simulate-gossip soak cluster-test any-node failover crashes \
	power-cuts cluster-slice bad-input elections bench-targets cluster-soak cluster-costs \
	compatibility differential fuzz-files help build digests debug-seeds elastic

##@ Everyday

run: deps ## build and start a broker on loopback [ARGS="--flag …"]
	$(SWIFT) run $(RELEASE) apus serve $(ARGS)

build: deps ## build .build/release/apus and .build/release/apus-perf
	$(SWIFT) build $(RELEASE) --product apus
	$(SWIFT) build $(RELEASE) --product apus-perf

test: deps ## build and run all tests [FILTER=Name]
	$(SWIFT) build $(RELEASE) --build-tests
	$(SWIFT) test $(RELEASE) --skip-build $(if $(FILTER),--filter $(FILTER))

core: deps ## build and test the modules up to Broker, without the large libraries [FILTER=Name]
	$(CORE) build $(RELEASE) --build-tests --build-path .build-core
	$(CORE) test $(RELEASE) --skip-build --build-path .build-core $(if $(FILTER),--filter $(FILTER))

format: ## format the Swift files
	$(SWIFT) format format --in-place --parallel --recursive $(SWIFT_FILES)

lint: .build-lint/installed ## run swift format, shellcheck, ruff, mypy, ESLint and tsc
	@Packaging/install-deps.sh --lint
	$(SWIFT) format lint --strict --parallel --recursive $(SWIFT_FILES)
	Packaging/lint-scripts.sh
	NODE_PATH=/usr/share/nodejs eslint --format unix --ignore-pattern vendor $(CONSOLE_FILES)
	tsc --project $(CONSOLE_FILES)

# Debian 12 has no ruff, so ruff and mypy come from PyPI, into a virtual environment.
.build-lint/installed: Packaging/lint-requirements.txt
	Packaging/install-deps.sh --lint
	python3 -m venv --clear .build-lint
	.build-lint/bin/pip install --quiet --disable-pip-version-check --requirement $<
	touch $@

docs: deps ## regenerate Docs/CONFORMANCE.md, Docs/CONFIGURATION.md and Docs/MONITORING.md
	APUS_CORE=1 $(SWIFT) build $(RELEASE) --build-tests --build-path .build-core
	APUS_WRITE_DOCS=1 $(CORE) test $(RELEASE) --skip-build --build-path .build-core \
		--filter 'Tidy|OptionTests|MonitoringPageTests'

deps: ## install missing system packages
	@Packaging/install-deps.sh

help: ## list the targets
	@awk -F ':.*## ' '/^##@ / { print "\n" substr($$0, 5) } \
		/^[a-z-]+:.*## / { printf "  %-18s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ Installation and packages

.PHONY: stage install uninstall dist deb packaging-test install-test
PREFIX ?= /usr/local
STAGE_SOURCES = Package.swift Sources CShims Perf Packaging Docs README.md CHANGELOG.md
INSTALL_SCRIPT = PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" Packaging/install.sh

stage: build ## link the programs without Swift's libraries, and assemble .build/stage
	Packaging/link.sh .build/release .build/static
	Packaging/stage.sh .build/static .build/stage

# A current stage is not built again, so `sudo make install` needs no Swift on root's PATH.
install: ## install the programs, manual pages and completions [PREFIX=/usr/local] [DESTDIR=dir]
	@[ -d .build/stage ] && [ -z "$$(find $(STAGE_SOURCES) -newer .build/stage -print -quit)" ] || \
		$(MAKE) stage
	$(INSTALL_SCRIPT) .build/stage

uninstall: ## remove what `make install` installed [PREFIX=/usr/local] [DESTDIR=dir]
	$(INSTALL_SCRIPT) --uninstall

dist: stage ## build a tarball in .build/dist that runs without Swift
	Packaging/tarball.sh .build/stage .build/dist

deb: stage ## build a Debian package in .build/dist
	@Packaging/install-deps.sh --deb
	Packaging/deb.sh .build/stage .build/dist

packaging-test: dist deb ## as root: test the package, tarball, image and chart [FILTER=test_name.py]
	Packaging/install-deps.sh --packaging
	Tests/System/Packaging/run.sh $(FILTER)

install-test: ## run `make install` in a new clone, delete the clone, and use the installed broker
	Tests/System/Packaging/install-from-clone.sh

##@ Further tests

conformance: deps ## run the conformance tests on both pollers, with faults, on disk and on three nodes
	$(CORE) build $(RELEASE) --build-tests --build-path .build-core
	APUS_CONFORMANCE_HOSTS=epoll,uring,faulty,disk,cluster $(CORE) test $(RELEASE) --skip-build \
		--build-path .build-core --filter Conformance

compatibility: deps ## check released data directories and the released interface
	$(SWIFT) build $(RELEASE) --product apus
	Tests/System/Compatibility/released.py .build/release/apus

.PHONY: end-to-end
end-to-end: deps .build-python/installed ## test the binary with Tests/System/EndToEnd [FILTER=test_name.py]
	$(SWIFT) build $(RELEASE) --product apus
	.build-python/bin/python -B -m unittest discover --start-directory Tests/System/EndToEnd \
		$(if $(FILTER),--pattern '$(FILTER)')

.PHONY: repair-test
repair-test: ## damage the files of a running node, and check that it is rebuilt
	VERIFY_RUNNING_NODE=1 $(MAKE) end-to-end FILTER=test_verify.py

.PHONY: backup-scaling
backup-scaling: deps ## back up three nodes, then ten times the data [MESSAGES=50000]
	$(SWIFT) build $(RELEASE) --product apus
	python3 -B Tests/System/EndToEnd/measure_backup.py $(MESSAGES)

.PHONY: console-test
console-test: ## drive the web console with Chromium against three nodes [SCREENSHOTS=folder]
	Packaging/install-deps.sh --console
	$(SWIFT) build $(RELEASE) --product apus
	SCREENSHOTS="$(SCREENSHOTS)" PYTHONPATH=Tests/System/EndToEnd /usr/bin/python3 -B -m unittest \
		discover --start-directory Tests/System/Console

.PHONY: monitoring
monitoring: ## check /metrics, the alerts and the dashboard with promtool and Prometheus
	Packaging/install-deps.sh --monitoring
	$(SWIFT) build $(RELEASE) --product apus
	python3 -B Tests/System/Monitoring/check_monitoring.py

.PHONY: callback-latency
callback-latency: deps ## compare established clients' latency with a hanging callback and without
	$(SWIFT) build $(RELEASE) --product apus
	python3 -B Tests/System/EndToEnd/measure_callback_latency.py

.PHONY: paging
paging: deps ## time the first and last page of a long session list [SESSIONS=1000000]
	$(SWIFT) build $(RELEASE) --product apus
	python3 -B Tests/System/EndToEnd/measure_paging.py $(SESSIONS)

.build-python/installed: Tests/System/EndToEnd/requirements.txt
	Packaging/install-deps.sh --lint
	python3 -m venv --clear .build-python
	.build-python/bin/pip install --quiet --disable-pip-version-check --requirement $<
	touch $@

.PHONY: fuzz-api
fuzz-api: deps .build-python/installed ## run schemathesis against the API of three nodes [ARGS="--max-examples 100"]
	.build-python/bin/pip install --quiet --disable-pip-version-check \
		--requirement Tests/System/EndToEnd/requirements-fuzz.txt
	$(SWIFT) build $(RELEASE) --product apus
	.build-python/bin/python -B Tests/System/EndToEnd/fuzz_api.py $(ARGS)

.PHONY: embedding
embedding: deps ## build and run the example of Docs/EMBEDDING.md against the last commit
	Tests/System/Embedding/check_example.py $(ARGS)

differential: ## compare random ACL files with mosquitto [ARGS="--rounds 20"]
	Packaging/install-deps.sh --mosquitto
	$(SWIFT) build $(RELEASE) --product apus
	Tests/System/Access/mosquitto_differential.py $(ARGS)

clients: ## test with third-party MQTT clients
	Packaging/install-deps.sh --clients
	$(SWIFT) build $(RELEASE) --product apus
	Tests/Conformance/clients.sh

soak: deps ## check one node with the model of mqload; needs mqload
	$(SWIFT) build $(RELEASE) --product apus
	Tests/Conformance/soak.sh $(ARGS)

sanitize: deps ## run the core tests under AddressSanitizer and ThreadSanitizer [FILTER=Name]
	ASAN_OPTIONS=detect_leaks=0 $(CORE) test --sanitize=address --build-path .build-address \
		$(if $(FILTER),--filter $(FILTER))
	$(CORE) test --sanitize=thread --build-path .build-thread $(if $(FILTER),--filter $(FILTER))

mutants: deps ## check that a test catches each mutation in Tests/Mutants/mutants
	Tests/Mutants/run.sh $(ARGS)

fuzz: deps ## run one fuzz target (TARGET=name) [SEED=n]
	$(CORE) run $(RELEASE) --build-path .build-core fuzz $(TARGET) $(SEED)

FILE_READERS = rules mosquitto-acl bans passwords api-keys

fuzz-files: deps ## fuzz the parsers of rule, ban, password and key files [EACH=seconds] [SEED=n]
	$(CORE) build $(RELEASE) --build-path .build-core --product fuzz
	for target in $(FILE_READERS); do \
		.build-core/release/fuzz $$target $(or $(SEED),random) $(or $(EACH),120) || exit 1; \
	done

data: ## store data directories and golden bytes for the tests of later releases (VERSION=x.y.z)
	APUS_WRITE_DATA=$(VERSION) $(MAKE) core FILTER="'EarlierDataTests|ReleasedBytesTests'"
	$(SWIFT) build $(RELEASE) --product apus
	Tests/System/Compatibility/archive.py .build/release/apus

##@ Benchmarks

BENCH = $(SWIFT) run $(RELEASE) apus-bench

bench: deps ## measure time, allocations and reference counts per operation [SCENARIO=name]
	$(BENCH) $(SCENARIO)

bench-check: ## fail if an operation costs more than its ceiling in Perf/Baselines/micro.txt
	@Packaging/install-deps.sh --bench
	$(BENCH) check

bench-baselines: ## write the measured costs as the new ceilings
	@Packaging/install-deps.sh --bench
	$(BENCH) baselines

bench-targets: ## measure the tables of Docs/PERFORMANCE.md [ARGS="--only burst"]
	Packaging/install-deps.sh --clients
	$(SWIFT) build $(RELEASE) --product apus
	$(SWIFT) build $(RELEASE) --product apus-perf
	Perf/targets.py $(ARGS)

cluster-costs: deps ## measure CPU and latency per message on three nodes; needs mqload
	$(SWIFT) build $(RELEASE) --product apus
	Tests/Checker/costs.py $(ARGS)

failover: deps ## measure the gap in delivery when a node is killed [ARGS="--rounds 50"]
	$(SWIFT) build $(RELEASE) --product apus
	Tests/Checker/failover.py $(ARGS)

elections: deps ## count needless elections of three nodes for an hour [ARGS="--seconds 600 --cpu 80"]
	$(SWIFT) build $(RELEASE) --product apus
	Tests/Checker/elections.py $(ARGS)

##@ Simulations

digests: deps ## print the digest of each simulated seed, to check a refactoring [SINGLE=200] [CLUSTER=100]
	@$(SWIFT) build $(RELEASE) --product simulate >&2
	@Tests/Simulation/digests.sh .build/release/simulate $(or $(SINGLE),200) $(or $(CLUSTER),100)

debug-seeds: deps ## simulate a few seeds in a debug build, which checks for overlapping access
	$(CORE) build --build-path .build-core --product simulate
	.build-core/debug/simulate 1 3
	.build-core/debug/simulate cluster 1 1 3 3000

simulate-sessions: deps ## simulate the clients and loops of one node [SEED=n]
	$(CORE) run $(RELEASE) --build-path .build-core simulate $(SEED)

simulate-cluster: deps ## simulate clusters of 3, 5 and 7 nodes under faults [SEEDS=n] [SEED=first]
	$(CORE) build $(RELEASE) --build-path .build-core --product simulate
	Tests/Simulation/cluster.sh .build-core/release/simulate $(or $(SEED),1) $(or $(SEEDS),20)

simulate: deps ## simulate ranges on 3 and on 5 nodes under faults [SEEDS=n] [SEED=first]
	$(CORE) build $(RELEASE) --build-path .build-core --product simulate-ranges
	@run() { .build-core/release/simulate-ranges $(or $(SEED),1) $(or $(SEEDS),100) $$1; }; \
	run 3 & three=$$!; run 5; five=$$?; wait $$three && exit $$five

simulate-ranges: deps ## simulate replicated ranges [SEED=n] [COUNT=n] [NODES=n]
	$(CORE) run $(RELEASE) --build-path .build-core simulate-ranges $(SEED) $(COUNT) $(NODES)

simulate-groups: deps ## simulate single Raft groups [SEED=n] [COUNT=n] [REPLICAS=n]
	$(CORE) run $(RELEASE) --build-path .build-core simulate-groups $(SEED) $(COUNT) $(REPLICAS)

simulate-gossip: deps ## simulate membership [SEED=n or measure] [COUNT=n] [NODES=n]
	$(CORE) run $(RELEASE) --build-path .build-core simulate-gossip $(SEED) $(COUNT) $(NODES)

simulate-coverage: deps ## report the line coverage of the simulations
	Tests/Simulation/coverage.sh

##@ Tests of real processes

cluster-test: ## as root: test real clusters under all faults [NODES="3 5"] [SEEDS=1] [ARGS="--rounds 100"]
	Packaging/install-deps.sh --cluster
	$(SWIFT) build $(RELEASE) --product apus
	$(SWIFT) build $(RELEASE) --product check-history
	for nodes in $(or $(NODES),3 5); do for seed in $(or $(SEEDS),1); do \
		Tests/Checker/cluster.py --nodes $$nodes --voters $$nodes --seed $$seed --faults all \
			--mqload $(ARGS) || exit 1; \
	done; done

cluster-slice: ## run a short cluster-test after `make test`; skipped without network namespaces
	@if Packaging/install-deps.sh --cluster; then \
		Tests/Checker/cluster.py --faults kill,stop,rolling,cut,bridge,loss,delay,clock \
			--rate 150 --busy --may-skip; \
	else echo "skipped: the tools for network namespaces cannot be installed"; fi

cluster-soak: deps ## check three nodes with the model of mqload [ARGS="--seeds 10"]
	$(SWIFT) build $(RELEASE) --product apus
	Tests/Checker/soak.py $(ARGS)

elastic: deps ## check splits, joins and replica changes on real nodes [CHECKS="load split join idle"]
	$(SWIFT) build $(RELEASE) --product apus
	for check in $(or $(CHECKS),load split join idle); do \
		Tests/Checker/elastic.py $$check $(ARGS) || exit 1; \
	done

.PHONY: upgrade-test endurance
upgrade-test: deps ## upgrade three nodes to a next version under load, roll back and finalize
	$(SWIFT) build $(RELEASE) --product apus
	SWIFT="$(SWIFT)" Tests/System/Compatibility/build-next.sh
	Tests/Checker/upgrade.py .build/release/apus .build-next/.build/release/apus

endurance: deps ## run three nodes for an hour under load, faults and splits [ARGS="--minutes 10"]
	$(SWIFT) build $(RELEASE) --product apus
	Tests/Checker/endurance.py $(ARGS)

any-node: deps ## check that three nodes behave alike for clients [ARGS="--subscriptions 100000"]
	$(SWIFT) build $(RELEASE) --product apus
	Tests/Checker/anynode.py $(ARGS)

bad-input: ## as root: test garbage, wrong keys, copied nodes and full disks [ARGS=case]
	Packaging/install-deps.sh --cluster
	$(SWIFT) build $(RELEASE) --product apus
	Tests/Checker/badinput.py $(ARGS)

crashes: deps ## check that acknowledged messages survive a kill [ROUNDS=n] [ARGS=--power]
	$(SWIFT) build $(RELEASE) --product apus
	Tests/PowerCut/stored.py --rounds $(or $(ROUNDS),5) $(ARGS)

power-cuts: deps ## apus loses its power under random clients [ROUNDS=n]
	$(SWIFT) build $(RELEASE) --product apus
	$(SWIFT) build $(RELEASE) --product check-history
	Tests/PowerCut/run.sh $(ROUNDS)

.PHONY: examples
examples: ## as root: runs the shell examples of README.md and the manual; skipped otherwise
	Packaging/install-deps.sh --examples
	$(SWIFT) build $(RELEASE) --product apus
	Tests/System/Examples/run_examples.py .build/release/apus
