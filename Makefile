# `make help` lists the everyday targets. Tests/targets.mk has the others, and `make help-all` lists them.
#
# There is one release build in .build, and one incremental debug build in .build-debug. SwiftPM compiles everything
# again when a flag changes, so build only through $(call build,PRODUCT), $(BUILD_TESTS) and $(COMPILE_DEBUG).

SWIFT ?= swift
# "dwarf" adds debug information, for a debugger or for line numbers in a profile. It makes the build slower.
# Without it, backtraces have only function names.
DEBUG_INFO ?= none
# Further flags of every release build.
SWIFT_FLAGS ?=
# The compiler verifies its own intermediate code, which costs about a tenth of its time and changes no output.
# The debug and sanitizer builds keep that. `make UNVERIFIED=` restores it for a release build.
UNVERIFIED ?= $(foreach flag,-disable-llvm-verify -sil-verify-none,-Xswiftc -Xfrontend -Xswiftc $(flag))
RELEASE = $(strip -c release -debug-info-format $(DEBUG_INFO) $(UNVERIFIED) $(SWIFT_FLAGS))
# The compiler spends another tenth in glibc's allocator. `make deps` installs jemalloc, which the broker needs too.
# Huge pages speed it up further, and many kernels give them only on request.
ALLOCATOR = LD_PRELOAD=libjemalloc.so.2 MALLOC_CONF=thp:always
COMPILE = $(ALLOCATOR) $(SWIFT) build $(RELEASE)
# A folder of programs that are already built. A target that needs a program then does not call SwiftPM,
# and so can run while another build holds the lock of .build.
PREBUILT ?=
PROGRAMS = $(or $(PREBUILT),.build/release)
build = $(if $(PREBUILT),,$(COMPILE) --product $(1))
BUILD_TESTS = $(COMPILE) --build-tests
RUN_TESTS = $(SWIFT) test $(RELEASE) --skip-build
CHOSEN_TESTS = $(if $(FILTER),--filter $(FILTER)) $(if $(SKIP),--skip $(SKIP))
# Builds and runs the tests of the targets that .ci/swift_targets.py prints for $(1).
test_targets = set -e; APUS_TESTS=$$(python3 -B .ci/swift_targets.py $(1)); export APUS_TESTS; \
	$(BUILD_TESTS); \
	$(RUN_TESTS) $(CHOSEN_TESTS)
DEBUG = --scratch-path .build-debug -debug-info-format $(DEBUG_INFO)
COMPILE_DEBUG = $(ALLOCATOR) $(SWIFT) build $(DEBUG)
# The test targets of `make check`.
TESTS ?= BrokerTests

SWIFT_FILES = Package.swift Sources Tests Perf
CONSOLE_FILES = Sources/Admin/Resources/Console
GENERATE_LISTS = APUS_BINARY=$(PROGRAMS)/apus PYTHONPATH=Packaging:Tests/System/EndToEnd \
	python3 -B Tests/System/Examples/generate_lists.py
PREFIX ?= /usr/local
STAGE_SOURCES = Package.swift Sources CShims Perf Packaging Docs README.md CHANGELOG.md
INSTALL_SCRIPT = PREFIX="$(PREFIX)" DESTDIR="$(DESTDIR)" Packaging/install.sh

.DEFAULT_GOAL := test
.PHONY: run _first-build-notice dev check build test format lint docs docs-check bench install deb ci help help-all

run: _first-build-notice deps ## build and start a broker on loopback [ARGS="--flag …"]
	$(call build,apus)
	$(PROGRAMS)/apus serve $(ARGS)

# The underscore keeps this target out of the interface that `make interface` records.
_first-build-notice:
	@[ -n "$(PREBUILT)" ] || [ -e .build/release/apus ] || \
		echo 'The first build takes about ten minutes on two cores. Later runs compile only what has changed.'

build: deps ## build .build/release/apus and .build/release/apus-perf [DEBUG_INFO=dwarf]
	$(call build,apus)
	$(call build,apus-perf)

test: deps ## build and run the Swift tests; a filter builds only what it needs [FILTER=Name] [SKIP=Name]
	@Packaging/install-deps.sh --tests
	$(call test_targets,$(FILTER))

dev: deps ## like `run`, but unoptimized, and rebuilt in seconds [ARGS="--flag …"]
	$(COMPILE_DEBUG) --product apus
	.build-debug/debug/apus serve $(ARGS)

check: deps ## run some test targets, unoptimized, and rebuilt in seconds [TESTS="KVTests Tidy"] [FILTER=Name]
	APUS_TESTS="$(TESTS)" $(COMPILE_DEBUG) --build-tests
	APUS_TESTS="$(TESTS)" $(SWIFT) test $(DEBUG) --skip-build $(if $(FILTER),--filter $(FILTER))

format: ## format the Swift files, and list the console's files in Console.c
	Packaging/embed-console.sh
	$(SWIFT) format format --in-place --parallel --recursive $(SWIFT_FILES)

lint: .build-lint/installed ## run swift format, shellcheck, ruff, mypy, ESLint and tsc [WORKFLOWS=1 adds actionlint]
	@Packaging/install-deps.sh --lint
	$(SWIFT) format lint --strict --parallel --recursive $(SWIFT_FILES)
	Packaging/lint-scripts.sh
	$(if $(WORKFLOWS),Packaging/lint-workflows.sh)
	Tests/Mutants/run.sh --check
	Packaging/embed-console.sh --check
	NODE_PATH=/usr/share/nodejs eslint --format unix --ignore-pattern vendor $(CONSOLE_FILES) Tests/HTTPTests/Node
	tsc --project $(CONSOLE_FILES)

# The list of routes comes from the OpenAPI document in the broker, so the broker is built after that document.
docs: deps ## regenerate the OpenAPI document, the console's types and the manual's lists
	$(BUILD_TESTS)
	APUS_WRITE_DOCS=1 $(RUN_TESTS) --filter 'Tidy|OptionTests|MonitoringPageTests|GeneratedFilesTests'
	$(MAKE) build
	$(GENERATE_LISTS)

docs-check: build ## check that the lists of commands and routes are current
	$(GENERATE_LISTS) --check

bench: deps ## measure time, allocations and reference counts per operation [SCENARIO=name]
	$(call build,apus-bench)
	$(PROGRAMS)/apus-bench $(SCENARIO)

# A current stage is not built again, so `sudo make install` needs no Swift on root's PATH.
install: ## install the programs, manual pages and completions [PREFIX=/usr/local] [DESTDIR=dir]
	@[ -d .build/stage ] && [ -z "$$(find $(STAGE_SOURCES) -newer .build/stage -print -quit)" ] || \
		$(MAKE) stage
	$(INSTALL_SCRIPT) .build/stage

deb: stage ## build a Debian package in .build/dist
	@Packaging/install-deps.sh --deb
	Packaging/deb.sh .build/stage .build/dist

ci: ## run what continuous integration runs [STEPS="lint soak"]
	.ci/run $(STEPS)

LIST_TARGETS = awk -F ':.*\#\# ' '/^\#\#@ / { print "\n" substr($$0, 5) } \
	/^[a-z-]+:.*\#\# / { printf "  %-18s %s\n", $$1, $$2 }'

help:
	@$(LIST_TARGETS) Makefile
	@printf '\n`make help-all` also lists the further tests, simulations and benchmarks.\n'

help-all:
	@$(LIST_TARGETS) $(MAKEFILE_LIST)

# Debian 12 has no ruff, so ruff and mypy come from PyPI, into a virtual environment.
.build-lint/installed: Packaging/lint-requirements.txt
	Packaging/install-deps.sh --lint
	python3 -m venv --clear .build-lint
	.build-lint/bin/pip install --quiet --disable-pip-version-check --requirement $<
	touch $@

include Tests/targets.mk
