# The targets that `make help` does not list. The Makefile includes this file.

.PHONY: deps build-apus build-checker build-tests stage uninstall dist packaging-test \
	install-test core conformance compatibility end-to-end repair-test backup-scaling console-test \
	monitoring callback-latency paging fuzz-api embedding differential clients soak sanitize mutants \
	fuzz fuzz-files data interface bench-check bench-baselines bench-targets bench-features cluster-costs failover \
	elections digests debug-seeds simulate-marks simulate-sessions simulate-cluster simulate-ranges \
	simulate-groups simulate-gossip simulate-coverage cluster-test cluster-slice cluster-soak \
	fleet turns partitions presence \
	elastic upgrade-test endurance any-node bad-input crashes power-cuts examples login-cost

# These variables tell the scripts where the programs are.
ifneq ($(PREBUILT),)
export PREBUILT
export APUS_BINARY = $(abspath $(PREBUILT))/apus
export BINARY = $(APUS_BINARY)
export CHECKER = $(abspath $(PREBUILT))/check-history
endif

# Of the packages for cluster tests, record.py needs only paho.
INSTALL_RECORDER = /usr/bin/python3 -c 'import paho.mqtt.client' 2>/dev/null || Packaging/install-deps.sh --cluster

##@ Building and packaging

deps: ## install missing system packages
	@Packaging/install-deps.sh

build-apus: deps ## build only .build/release/apus
	$(call build,apus)

build-checker: deps ## build only .build/release/check-history
	$(call build,check-history)

build-tests: deps ## build all programs and the Swift tests
	$(BUILD_TESTS)

stage: build ## link the programs without Swift's libraries, and assemble .build/stage
	Packaging/link.sh .build/release .build/static
	Packaging/stage.sh .build/static .build/stage

uninstall: ## remove what `make install` installed [PREFIX=/usr/local] [DESTDIR=dir]
	$(INSTALL_SCRIPT) --uninstall

dist: stage ## build a tarball in .build/dist that runs without Swift
	Packaging/tarball.sh .build/stage .build/dist

packaging-test: dist deb ## as root: test the package, tarball and chart [FILTER=test_name.py]
	Packaging/install-deps.sh --packaging
	Tests/System/Packaging/run.sh $(FILTER)

.PHONY: container-test
container-test: $(if $(PREBUILT),,stage) ## as root: test engines and power cuts in a guest [PARTS="docker compose kubelet power"] [OLD_APUS=path]
	PYTHONPATH=Tests/System/Scale python3 -B Tests/System/Containers/containers.py $(PARTS) \
		$(if $(PREBUILT),--prebuilt $(PREBUILT)) $(if $(OLD_APUS),--released $(OLD_APUS)) $(ARGS)

install-test: ## run `make install` in a new clone, delete the clone, and use the installed broker [SUITE=trixie]
	$(if $(SUITE),Packaging/install-deps.sh --packaging)
	$(if $(SUITE),Tests/System/Packaging/in_debian.py $(SUITE)) Tests/System/Packaging/install-from-clone.sh

##@ Further tests

.PHONY: run-tests
run-tests: ## run the Swift tests as `make build-tests` has built them [FILTER=Name] [SKIP=Name]
	$(RUN_TESTS) $(CHOSEN_TESTS)

.PHONY: perf-test
perf-test: deps ## build and run the Swift tests of the load generator and the benchmarks [FILTER=Name] [SKIP=Name]
	$(call test_targets,--perf)

# APUS_CORE omits targets, but changes no flags: the modules in .build are reused.
core: deps ## build and test only the core, without the control plane and the command lines [FILTER=Name]
	@Packaging/install-deps.sh --tests
	APUS_CORE=1 $(BUILD_TESTS)
	APUS_CORE=1 $(RUN_TESTS) $(if $(FILTER),--filter $(FILTER))

conformance: deps ## run the conformance tests on both pollers, with faults, on disk, carried and on three nodes
	$(BUILD_TESTS)
	APUS_CONFORMANCE_HOSTS=epoll,uring,faulty,disk,carried,cluster $(RUN_TESTS) --filter Conformance

compatibility: deps ## check the data, backups and sinks of all releases, and the interface of the last one
	@Packaging/install-deps.sh --connectors
	$(call build,apus)
	Tests/System/Compatibility/released.py $(PROGRAMS)/apus
	APUS_BINARY=$(PROGRAMS)/apus python3 -B -m unittest discover --start-directory Tests/System/Compatibility

.PHONY: migration-test
migration-test: ## compare generated installations of mosquitto with their migrations [SEED=1]
	Packaging/install-deps.sh --mosquitto
	SEED=$(or $(SEED),1) SEEDS=200 $(MAKE) end-to-end FILTER=test_migrate_differential.py

end-to-end: deps .build-python/installed ## test the binary with Tests/System/EndToEnd [FILTER=test_name.py]
	$(call build,apus)
	.build-python/bin/python -B -m unittest discover --verbose --start-directory Tests/System/EndToEnd \
		$(if $(FILTER),--pattern '$(FILTER)')

.PHONY: measure-streams measure-delayed measure-memory
measure-memory: build ## compare the accounts of memory and disk with reality [PARTS='accounts limits queues downloads']
	python3 -B Tests/System/EndToEnd/measure_memory.py $(PARTS)

measure-streams: build ## measure a stream of 10 million messages [MESSAGES=n]
	python3 -B Tests/System/EndToEnd/measure_streams.py $(MESSAGES)

measure-delayed: build ## measure a million delayed messages on three nodes
	python3 -B Tests/System/EndToEnd/measure_delayed.py

.PHONY: rebalance-test
rebalance-test: ## rebalance 3,000 clients behind HAProxy, and simulate 400 disturbed rebalances
	Packaging/install-deps.sh --haproxy
	REBALANCE_CLIENTS=3000 $(MAKE) end-to-end FILTER=test_rebalance.py
	$(call build,simulate)
	$(PROGRAMS)/simulate rebalance 1 400

.PHONY: connector-outages
connector-outages: ## run every kind of sink and source through outages and kills [OUTAGE_SECONDS=60]
	Packaging/install-deps.sh --connectors
	OUTAGE_SECONDS=$(or $(OUTAGE_SECONDS),60) $(MAKE) end-to-end FILTER=connector_outages.py

.PHONY: stalling-disk
stalling-disk: ## stall one of three disks for 3 s in every 7 [STALL_SECONDS=300]
	STALL_SECONDS=$(or $(STALL_SECONDS),300) $(MAKE) end-to-end FILTER=stalling_disk.py

.PHONY: real-destinations
real-destinations: ## run the sink recipes against real databases, and compare imported bridges with mosquitto's
	Packaging/install-deps.sh --connectors
	Packaging/install-deps.sh --databases
	$(MAKE) end-to-end FILTER='real_*.py'

repair-test: ## damage the files of a running node, and check that it is rebuilt
	VERIFY_RUNNING_NODE=1 $(MAKE) end-to-end FILTER=test_verify.py

backup-scaling: deps ## back up three nodes, then ten times the data [MESSAGES=50000]
	$(call build,apus)
	python3 -B Tests/System/EndToEnd/measure_backup.py $(MESSAGES)

console-test: ## drive the web console with Chromium against three nodes [FILTER=test_name.py] [SCREENSHOTS=folder]
	Packaging/install-deps.sh --console
	$(call build,apus)
	SCREENSHOTS="$(SCREENSHOTS)" PYTHONPATH=Tests/System/EndToEnd /usr/bin/python3 -B -m unittest \
		discover --verbose --start-directory Tests/System/Console $(if $(FILTER),--pattern '$(FILTER)')

monitoring: ## check /metrics, the alerts and the dashboard with promtool and Prometheus
	Packaging/install-deps.sh --monitoring
	$(call build,apus)
	python3 -B Tests/System/Monitoring/check_monitoring.py

callback-latency: deps ## compare established clients' latency with a hanging callback and without
	$(call build,apus)
	python3 -B Tests/System/EndToEnd/measure_callback_latency.py

login-cost: deps ## compare the CPU of logins with generated secrets and without [DEVICES=15000]
	$(call build,apus)
	python3 -B Tests/System/EndToEnd/measure_logins.py $(DEVICES)

.PHONY: revocation-latency
revocation-latency: deps .build-python/installed ## measure a quiet tenant's latency while a large CRL is loaded [DEVICES=10000]
	$(call build,apus)
	.build-python/bin/python -B Tests/System/EndToEnd/measure_revocation.py $(DEVICES)

.PHONY: postgres-logins
postgres-logins: ## compare the rate of logins from PostgreSQL with that of stored users [DEVICES=10000]
	Packaging/install-deps.sh --connectors
	$(call build,apus)
	python3 -B Tests/System/EndToEnd/measure_postgres_logins.py $(DEVICES)

paging: deps ## time the first and last page of a long session list [SESSIONS=1000000]
	$(call build,apus)
	python3 -B Tests/System/EndToEnd/measure_paging.py $(SESSIONS)

.build-python/installed: Tests/System/EndToEnd/requirements.txt
	Packaging/install-deps.sh --lint
	python3 -m venv --clear .build-python
	.build-python/bin/pip install --quiet --disable-pip-version-check --requirement $<
	touch $@

fuzz-api: deps .build-python/installed ## run schemathesis against the API of three nodes [ARGS="--max-examples 100"]
	.build-python/bin/pip install --quiet --disable-pip-version-check \
		--requirement Tests/System/EndToEnd/requirements-fuzz.txt
	$(call build,apus)
	.build-python/bin/python -B Tests/System/EndToEnd/fuzz_api.py $(ARGS)

embedding: deps ## build and run the example of Docs/Build/EMBEDDING.md against the last commit
	Tests/System/Embedding/check_example.py $(ARGS)

differential: ## compare random ACL files with mosquitto [ARGS="--rounds 20"]
	Packaging/install-deps.sh --mosquitto
	$(call build,apus)
	Tests/System/Access/mosquitto_differential.py --apus $(PROGRAMS)/apus $(ARGS)

clients: ## test with third-party MQTT clients
	Packaging/install-deps.sh --clients
	$(call build,apus)
	Tests/Conformance/clients.sh

soak: deps ## check random traffic through one node, with both pollers [ARGS="SEEDS SECONDS"]
	@$(INSTALL_RECORDER)
	$(call build,apus)
	$(call build,check-history)
	Tests/Conformance/soak.sh $(ARGS)

# APUS_CORE keeps the control plane out of these two builds, and `apus`, whose jemalloc replaces the allocator.
sanitize: deps ## run the core tests under AddressSanitizer and ThreadSanitizer [FILTER=Name]
	@Packaging/install-deps.sh --tests
	ASAN_OPTIONS=detect_leaks=0 APUS_CORE=1 $(SWIFT) test --sanitize=address --build-path .build-address \
		$(if $(FILTER),--filter $(FILTER))
	APUS_CORE=1 $(SWIFT) test --sanitize=thread --build-path .build-thread $(if $(FILTER),--filter $(FILTER))

.PHONY: sanitize-cluster
sanitize-cluster: deps ## move large messages through a cluster under each sanitizer [SANITIZERS="address thread"]
	for sanitizer in $(or $(SANITIZERS),address thread); do \
		APUS_SANITIZED=1 $(ALLOCATOR) $(SWIFT) build $(WHOLE_MODULE_DEBUG) -debug-info-format $(DEBUG_INFO) \
			--sanitize=$$sanitizer --scratch-path .build-cluster-$$sanitizer --product apus && \
		APUS_BINARY=.build-cluster-$$sanitizer/release/apus python3 -B -m unittest discover --verbose \
			--start-directory Tests/System/EndToEnd --pattern sanitized_cluster.py || exit 1; \
	done

mutants: deps ## check that a test catches each mutation in Tests/Mutants/mutants
	Tests/Mutants/run.sh $(ARGS)

fuzz: deps ## run one fuzz target (TARGET=name) [SEED=n]
	$(call build,fuzz)
	$(PROGRAMS)/fuzz $(TARGET) $(SEED)

.PHONY: fuzz-all bench-instructions bench-wakeups
fuzz-all: deps ## run every fuzz target [EACH=seconds] [SEED=n]
	$(call build,fuzz)
	targets=$$($(PROGRAMS)/fuzz | sed -n 's/^  \([^:]*\):.*/\1/p'); [ -n "$$targets" ] && \
		for target in $$targets; do $(PROGRAMS)/fuzz $$target $(or $(SEED),random) $(or $(EACH),60) || exit 1; done

FILE_READERS = rules mosquitto-acl bans passwords api-keys

fuzz-files: deps ## fuzz the parsers of rule, ban, password and key files [EACH=seconds] [SEED=n]
	$(call build,fuzz)
	for target in $(FILE_READERS); do \
		$(PROGRAMS)/fuzz $$target $(or $(SEED),random) $(or $(EACH),120) || exit 1; \
	done

data: ## store data directories and golden bytes for the tests of later releases (VERSION=x.y.z)
	APUS_WRITE_DATA=$(VERSION) $(MAKE) test FILTER="'EarlierDataTests|ReleasedBytesTests'"
	$(call build,apus)
	Tests/System/Compatibility/archive.py $(PROGRAMS)/apus

interface: deps ## replace the lists of the last release's interface (VERSION=x.y.z)
	$(call build,apus)
	Tests/System/Compatibility/released.py $(PROGRAMS)/apus --record-interface "$(VERSION)"
	python3 -B Tests/System/Compatibility/declarations.py Sources "$(VERSION)"

##@ Benchmarks

BENCH_instructions = $(MAKE) bench-instructions
BENCH_wakeups = $(MAKE) bench-wakeups
BENCH_growth = $(MAKE) build-apus && python3 -B Tests/System/EndToEnd/measure_growth.py

bench-check: ## fail if an operation exceeds its ceilings, or slows beside idle connections [PARTS="instructions wakeups growth"]
	$(foreach part,$(or $(PARTS),instructions wakeups growth),\
		$(or $(BENCH_$(part)),$(error bench-check has no part '$(part)')) &&) true

bench-instructions: ## the part of bench-check that may run beside other work
	@Packaging/install-deps.sh --bench
	$(call build,apus-bench)
	$(PROGRAMS)/apus-bench check

bench-wakeups: ## the part of bench-check that needs an idle machine
	@Packaging/install-deps.sh --bench
	$(call build,apus)
	python3 -B Tests/System/EndToEnd/measure_wakeups.py

bench-baselines: ## write the measured costs as the new ceilings
	@Packaging/install-deps.sh --bench
	$(call build,apus-bench)
	$(PROGRAMS)/apus-bench baselines

bench-targets: ## measure the tables of RESULTS.md and PERFORMANCE.md [ARGS="--quick" or "--only burst"]
	Packaging/install-deps.sh --clients
	$(call build,apus)
	$(call build,apus-perf)
	Perf/targets.py --build $(PROGRAMS) $(ARGS)

bench-features: ## print what lists, imports and other jobs cost for each item [ARGS="--nodes 3"]
	$(call build,apus)
	APUS_BINARY=$(PROGRAMS)/apus Perf/features.py $(ARGS)

turns: ## fail if a million connections make the turns of a worker longer [ARGS=200000]
	@Packaging/install-deps.sh --bench
	$(call build,apus-bench)
	$(PROGRAMS)/apus-bench turns $(ARGS)

.PHONY: million
million: build ## connect a million real clients to one node, in a guest if necessary [ARGS="--count 20000"]
	python3 -B Tests/System/Scale/million.py $(ARGS)

fleet: deps ## connect 200,000 clients to 15 nodes at once, and kill a node [ARGS="--rate 500"]
	$(call build,apus)
	$(call build,apus-perf)
	$(call build,apus-bench)
	$(MAKE) end-to-end FILTER=test_fleet.py
	$(PROGRAMS)/apus-perf fleet --connections 200000 --front-nodes 12 $(ARGS)

.PHONY: rollout
.PHONY: rehearsal
rehearsal: deps ## take a fleet of 20,000 devices through a bad day [SEED=1] [ARGS=--short]
	Packaging/install-deps.sh --cluster
	$(call build,apus)
	$(call build,apus-perf)
	python3 -B Tests/System/EndToEnd/rehearsal.py --seed $(or $(SEED),1) $(ARGS)

rollout: deps ## let 10,000 slow devices fetch 1 MiB within a memory limit [ARGS="--front --tls queued"]
	$(call build,apus)
	python3 -B Tests/System/EndToEnd/rollout.py $(ARGS)

.PHONY: large-memory
large-memory: deps ## move 8 MB messages through three and five nodes in poor conditions, within a memory limit [ARGS="slow-link --nodes 3"]
	$(call build,apus)
	python3 -B Tests/System/EndToEnd/large_memory.py $(ARGS)

.PHONY: shards
shards: deps ## as root: load three nodes from four generators, and merge them [ARGS="-k memory"]
	Packaging/install-deps.sh --cluster
	$(call build,apus)
	$(call build,apus-perf)
	Tests/Checker/shards.py $(ARGS)

cluster-costs: deps ## measure CPU and latency per message on three nodes [ARGS="--rounds 5"]
	$(call build,apus)
	$(call build,apus-perf)
	Tests/Checker/costs.py $(ARGS)

failover: deps ## measure the gap in delivery when a node is killed [ARGS="--rounds 50"]
	$(call build,apus)
	Tests/Checker/failover.py $(ARGS)

elections: deps ## count needless elections of three nodes for an hour [ARGS="--seconds 600 --cpu 80"]
	$(call build,apus)
	Tests/Checker/elections.py $(ARGS)

##@ Simulations

# $(call seeds,PROGRAM,FIRST COUNT,FURTHER ARGUMENTS). With MINUTES, seeds run on every core for that time instead.
seeds = $(if $(MINUTES),python3 -B .ci/seeds.py --minutes $(MINUTES) --first $(or $(SEED),1) \
	--unfinished .build-ci/seeds/$@$(3) $(1) {} 1,$(1) $(2)) $(3)

digests: deps ## print the digest of each simulated seed, to check a refactoring [SINGLE=200] [CLUSTER=100]
	@$(call build,simulate) >&2
	@single=$$($(PROGRAMS)/simulate --unshrunk single 1 $(or $(SINGLE),200)); failed=$$?; \
		cluster=$$($(PROGRAMS)/simulate --unshrunk cluster 1 $(or $(CLUSTER),100)) || failed=1; \
		printf '%s\n' "$$single" "$$cluster" | sort -V; exit $$failed

# With a folder of its own, this build can run beside a release build.
# The checks of a debug build, but with whole modules, which compile in half the time. SwiftPM does that only in its
# release configuration. These flags override those of Package.swift.
WHOLE_MODULE_DEBUG = -c release \
	$(foreach flag,-Onone -enforce-exclusivity=checked -no-emit-module-separately-wmo,-Xswiftc $(flag))

.PHONY: build-debug-simulator
build-debug-simulator: deps
	$(COMPILE_DEBUG) $(WHOLE_MODULE_DEBUG) --product simulate

debug-seeds: build-debug-simulator ## simulate a few seeds in a debug build, which checks for overlapping access
	.build-debug/release/simulate --unshrunk 1 30

simulate-marks: deps ## simulate scenarios of every kind, which must reach every coverage mark [SEED=first] [COUNT=3000]
	$(call build,simulate)
	$(PROGRAMS)/simulate --marks $(or $(SEED),1) $(or $(COUNT),3000)

simulate-sessions: deps ## simulate the clients and loops of one node [SEED=n] [COUNT=n or MINUTES=n]
	$(call build,simulate)
	$(call seeds,$(PROGRAMS)/simulate single,$(SEED) $(COUNT))

simulate-cluster: deps ## simulate clusters of 3, 5 and 7 nodes under faults [SEEDS=n or MINUTES=n] [SEED=first]
	$(call build,simulate)
	$(call seeds,$(PROGRAMS)/simulate cluster,$(or $(SEED),1) $(or $(SEEDS),20))

simulate-ranges: deps ## simulate replicated ranges under faults [SEED=n] [COUNT=n or MINUTES=n] [NODES=n]
	$(call build,simulate-ranges)
	$(call seeds,$(PROGRAMS)/simulate-ranges,$(SEED) $(COUNT),$(NODES))

simulate-groups: deps ## simulate single Raft groups [SEED=n] [COUNT=n or MINUTES=n] [REPLICAS=n]
	$(call build,simulate-groups)
	$(call seeds,$(PROGRAMS)/simulate-groups,$(SEED) $(COUNT),$(REPLICAS))

simulate-gossip: deps ## simulate membership [SEED=n or measure] [COUNT=n or MINUTES=n] [NODES=n]
	$(call build,simulate-gossip)
	$(call seeds,$(PROGRAMS)/simulate-gossip,$(SEED) $(COUNT),$(NODES))

simulate-coverage: deps ## report the line coverage of the simulations
	Tests/Simulation/coverage.sh

##@ Tests of real processes

cluster-test: ## as root: test real clusters under all faults [NODES="3 5"] [SEEDS=1] [ARGS="--rounds 100"]
	Packaging/install-deps.sh --cluster
	$(call build,apus)
	$(call build,check-history)
	for nodes in $(or $(NODES),3 5); do for seed in $(or $(SEEDS),1); do \
		Tests/Checker/cluster.py --nodes $$nodes --voters $$nodes --seed $$seed --faults all \
			--mqload $(ARGS) || exit 1; \
	done; done

cluster-slice: ## run a short cluster-test; skipped without network namespaces
	$(call build,apus)
	$(call build,check-history)
	@if Packaging/install-deps.sh --cluster; then \
		Tests/Checker/cluster.py --faults kill,stop,rolling,cut,bridge,loss,delay,clock \
			--rate 150 --busy --may-skip; \
	else echo "skipped: the tools for network namespaces cannot be installed"; fi

cluster-soak: deps ## check random traffic through three nodes [ARGS="--seeds 10"]
	@$(INSTALL_RECORDER)
	$(call build,apus)
	$(call build,check-history)
	Tests/Checker/soak.py $(ARGS)

elastic: deps ## check splits, joins and replica changes on real nodes [CHECKS="load split join idle"]
	$(call build,apus)
	for check in $(or $(CHECKS),load split join idle); do \
		Tests/Checker/elastic.py $$check $(ARGS) || exit 1; \
	done

# OLD_APUS names a program of the last release, RELEASE_0_10 one of 0.10.0, and RELEASE_0_11 one of 0.11.0.
# The default is to build them.
# PATCHED=1 instead upgrades this checkout to a copy with a further cluster version.
upgrade-test: deps ## upgrade three nodes from the last release under load, with a rollback [OLD_APUS=path] [PATCHED=1]
	$(call build,apus)
	$(if $(PATCHED),$(UPGRADE_TO_PATCHED),$(UPGRADE_FROM_RELEASE))

UPGRADE_FROM_RELEASE = old="$(or $(OLD_APUS),$$(Tests/System/Compatibility/build-release.sh))" && \
	Tests/Checker/upgrade.py --from-release "$$old" $(PROGRAMS)/apus && \
	release10="$(or $(RELEASE_0_10),$$(Tests/System/Compatibility/build-release.sh 0.10.0))" && \
	release11="$(or $(RELEASE_0_11),$$(Tests/System/Compatibility/build-release.sh 0.11.0))" && \
	RELEASE_0_10="$$release10" RELEASE_0_11="$$release11" APUS_BINARY=$(PROGRAMS)/apus \
		python3 -B Tests/System/Compatibility/mixed_starts.py --verbose
UPGRADE_TO_PATCHED = Tests/System/Compatibility/build-next.sh $(SWIFT) build $(RELEASE) --product apus && \
	Tests/Checker/upgrade.py $(PROGRAMS)/apus .build-next/.build/release/apus

endurance: deps ## run three nodes for an hour under load, faults and splits [ARGS="--minutes 10"]
	$(call build,apus)
	Tests/Checker/endurance.py $(ARGS)

any-node: deps ## check that three nodes behave alike for clients [ARGS="--subscriptions 100000"]
	$(call build,apus)
	Tests/Checker/anynode.py $(ARGS)

partitions: ## as root: cut links among three and five nodes [ARGS="--cut '1>2'"]
	Packaging/install-deps.sh --cluster
	$(call build,apus)
	Tests/Checker/partitions.py $(ARGS)

presence: deps ## check the retained status of devices through kills [ARGS="--kills 5"]
	$(call build,apus)
	Tests/Checker/presence.py $(ARGS)

bad-input: ## as root: test garbage, wrong keys, copied nodes and full disks [ARGS=case]
	Packaging/install-deps.sh --cluster
	$(call build,apus)
	Tests/Checker/badinput.py $(ARGS)

crashes: deps ## check that acknowledged messages survive a kill [ROUNDS=n] [ARGS=--power]
	$(call build,apus)
	Tests/PowerCut/stored.py --rounds $(or $(ROUNDS),5) $(ARGS)

power-cuts: deps ## discard the unsynced writes of a node under random clients [ROUNDS=n]
	$(call build,apus)
	$(call build,check-history)
	Tests/PowerCut/run.sh $(ROUNDS)

.PHONY: manual-check slow-examples
manual-check: ## check the links and markup of the manual
	python3 -B -m unittest discover --start-directory Tests/System/Examples

examples: manual-check ## as root: run the shell examples of README.md and the manual; skipped otherwise
	Packaging/install-deps.sh --examples
	$(call build,apus)
	python3 -B Tests/System/Examples/run_examples.py $(PROGRAMS)/apus $(ARGS)

slow-examples: ## as root: run the examples that take long, or need client libraries, proxies or Prometheus
	Packaging/install-deps.sh --slow-examples
	$(call build,apus)
	$(call build,apus-perf)
	python3 -B Tests/System/Examples/run_examples.py $(PROGRAMS)/apus --slow $(ARGS)
