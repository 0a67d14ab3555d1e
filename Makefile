# `make help` lists the daily targets, and `make help-all` the others. CI calls only this and .ci/run.
BUILD ?= build
TEST_BUILD ?= build-test
ASAN_BUILD ?= build-asan
SECONDS ?= 60
PREFIX ?= /usr/local
# Options for `meson setup`, used when a build folder is made.
MESON_FLAGS ?=
# More options for tools/run-tests.
RUN_FLAGS ?=
# More options for tools/dist.
DIST_FLAGS ?=
export PYTHONDONTWRITEBYTECODE = 1

.DEFAULT_GOAL := help
.PHONY: help help-all deps build test test-build test-all test-partitioned demo demo-dotnet check format lint tidy reference sanitize threads model valgrind bench bench-dist bench-large bench-peers fault fault-kafka simulate fuzz soak requests restore-drill node-package dotnet-package dist test-dist test-production test-dotnet test-windows test-portable example-nestjs demo-kafka install uninstall deb clean fresh

DAILY = demo build test test-all check format reference dotnet-package node-package clean
DESCRIBE = sed 's/:.*\#\# /\t/' | expand -t 18

help:
	@for target in $(DAILY); do grep -h "^$$target:" $(MAKEFILE_LIST); done | $(DESCRIBE)
	@echo
	@echo 'make help-all adds the targets for sanitizers, long tests, benchmarks and packaging.'

help-all:
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sort -t: -k1,1 | $(DESCRIBE)

deps: ## install the Debian packages and pinned tools that are missing
	@tools/install-deps build test check
	@tools/install-tools test check

build: ## build the program (build/trilha) and the library
	@command -v meson >/dev/null && command -v ninja >/dev/null || \
	  { echo "meson and ninja are needed: tools/install-deps build installs them" >&2; exit 1; }
	@test -f $(BUILD)/build.ninja || meson setup $(BUILD) -Dtests=false $(MESON_FLAGS) >$(BUILD).log 2>&1 || \
	  { cat $(BUILD).log; rm -f $(BUILD).log; echo "if a library is missing: tools/install-deps build" >&2; exit 1; }
	@rm -f $(BUILD).log
	@ninja -C $(BUILD) $$(test -t 1 || echo --quiet)

# $(1) comes before RUN_FLAGS, which can therefore override it.
RUN_TESTS = tools/run-tests $(TEST_BUILD) $(1) --postgres --times=4 --setup=-Dfault_points=true --setup=-Ddebug=false --setup=-Doptimization=2 \
  $(foreach flag,$(MESON_FLAGS),--setup=$(flag)) $(RUN_FLAGS)
TEST_ALL_ADDS = make test-all adds the remaining tests: the long fault suites, Kafka, the console, the bucket and PostgreSQL 18

test: ## test the library, the program and the packages (T=NAME: one test)
	@tools/install-deps build core
	@tools/install-tools core || echo "going on: the tests that need those are skipped"
	@$(call RUN_TESTS,$(or $(T),--part=core "--note=$(TEST_ALL_ADDS)"))

test-all: ## run all tests (PART=rest: those that make test leaves out)
	@tools/install-deps build test check valgrind
	@tools/install-tools test check || echo "going on: the tests that need those are skipped"
	@tools/install-minio >/dev/null || echo "going on: the archive's test on a bucket is skipped"
	@tools/install-postgres 18 >/dev/null || echo "going on: the tests on PostgreSQL 18 are skipped"
	@$(RUN_TESTS) $(T) $(if $(PART),--part=$(PART))

test-build: ## compile everything in build-test, and run nothing
	@$(RUN_TESTS) --build-only

test-partitioned: test-build ## the tests of consumers and the archive on a partitioned log
	@TRILHA_TEST_PARTITIONED=1 $(RUN_TESTS) $$(meson test -C $(TEST_BUILD) --list | sed 's|.* / ||' | grep -E '^(consumer|archive)(-.*)?-postgresql$$')

demo: ## install what is missing, build, and run a guided demonstration
	@tools/install-deps build
	@test -x $(BUILD)/trilha || echo "building; this takes a minute or two"
	@$(MAKE) --no-print-directory build
	@$(BUILD)/trilha demo

check: ## check format, module boundaries, linters and compiler warnings
	@.ci/run --checks

format: ## format C, C#, TypeScript and the console's JavaScript in place
	@git ls-files '*.c' '*.h' '*.cc' | xargs clang-format-14 -i
	@tools/csharpier format
	@tools/install-tools typescript
	@git ls-files '*.ts' 'console/src/*.js' ':!console/src/vendor' | xargs tools/node/node_modules/.bin/prettier --write --log-level=warn

lint: ## run the linters and type checkers on files newer than release 0.1.0 (after make test)
	@tools/lint

tidy: ## check module boundaries and style
	@tools/tidy

reference: ## refresh the reference pages and the record types from the sources
	@tools/reference

# Both with clang, and unoptimised except for the hot modules (meson.build). Without the tests in which they meet no code that others do not show them.
# Line tables are all the debug information that reports need, and lld links the many test programs much faster.
LLD = $(if $(shell command -v ld.lld),CC_LD=lld CXX_LD=lld)
# Meson finds ccache by itself only when it also chooses the compiler.
CCACHE = $(if $(shell command -v ccache),ccache )
SANITIZED = CC='$(CCACHE)clang' CXX='$(CCACHE)clang++' $(LLD) tools/run-tests $(1) --postgres --setup=-Db_sanitize=$(2) --setup=-Db_lundef=false --setup=-Doptimization=0 \
  --setup=-Ddebug=false --setup=-Dc_args=-gline-tables-only --setup=-Dfault_points=true $(foreach flag,$(MESON_FLAGS),--setup=$(flag)) $(RUN_FLAGS)
ADDRESS = address,undefined
# Suites of rooms in which more than one thread runs.
THREADED = threads http eventlog registry redaction bus conformance
# The thread sanitizer of clang 14 cannot place its shadow memory where the kernel randomizes with more bits than it knows.
STEADY = $$(setarch -R true 2>/dev/null && echo setarch -R)

# The sanitizers' default options are those of .ci/run, so that these targets repeat its failures.
# Up to LLVM 16 and GCC 13, the hook on __tls_get_addr misreads some blocks of thread-local storage, and the leak check then crashes.
sanitize: ## run the tests under the address and undefined behaviour sanitizers
	@UBSAN_OPTIONS=$${UBSAN_OPTIONS:-halt_on_error=1:abort_on_error=1:print_stacktrace=1} \
	  ASAN_OPTIONS=$${ASAN_OPTIONS:-abort_on_error=1:detect_stack_use_after_return=1:strict_string_checks=1}:intercept_tls_get_addr=0:handle_sigill=1 \
	  LSAN_OPTIONS=suppressions=$(CURDIR)/tests/support/leaks-of-libraries:print_suppressions=0 \
	  $(call SANITIZED,$(ASAN_BUILD),$(ADDRESS)) --times=8 \
	  $(or $(T),--no-suite=tools --no-suite=processes --no-suite=plain)

threads: ## run the threaded tests under the thread sanitizer
	@TSAN_OPTIONS=$${TSAN_OPTIONS:-halt_on_error=1:abort_on_error=1:second_deadlock_stack=1} \
	  $(STEADY) env $(call SANITIZED,build-tsan,thread) --times=12 \
	  $(or $(T),--no-suite=plain $(foreach suite,$(THREADED),--suite=$(suite)))

model: ## verify the model of the outbox protocol with Spin
	@command -v spin >/dev/null || { echo "spin is needed: make deps installs it" >&2; exit 1; }
	@TRILHA_TEST= tools/test-python tests/model/test_outbox.py

valgrind: ## every C test program under valgrind, on both stores (hours; T=NAME: one)
	@tools/install-deps build test valgrind
	@tools/run-tests build-test --postgres --times=60 --wrap=$(CURDIR)/tests/support/valgrind --setup=-Dfault_points=true \
	  $(foreach flag,$(MESON_FLAGS),--setup=$(flag)) $(if $(T),$(T),--no-suite=tools --no-suite=processes --no-suite=plain)

fault: ## the fault suite in its long form (SEED=N draws the same again): kills, cuts, full and lying disks, on both stores
	@TRILHA_FAULT_TIMES=20 $(if $(SEED),TRILHA_FAULT_SEED=$(SEED)) tools/run-tests build-test --setup=-Dfault_points=true --postgres --times=20 $(if $(T),$(T),--suite=fault)
	$(if $(T),,@$(MAKE) --no-print-directory fault-kafka)

fault-kafka: ## 100,000 messages through three brokers, while brokers, workers and consumers are killed and paused
	@tools/install-deps build test
	@tools/install-tools kafka
	@test -f build-test/build.ninja || meson setup build-test -Dfault_points=true >/dev/null
	@ninja -C build-test --quiet trilha tests/kafka/kafka_member
	@$(if $(SEED),TRILHA_FAULT_SEED=$(SEED)) tools/private-postgres run "$$(mktemp -u)" --no-fsync -- \
	  tools/test-python tests/kafka/fault.py build-test/trilha $(CURDIR)/build-test/tests/kafka/kafka_member

simulate: ## random histories of the whole system against a model (SEED=N, HISTORIES=N, PROGRAM=PATH, FLAGS=…; tests/simulate/README.md)
	@tools/install-deps build test
	@tools/install-tools core
	@tools/install-tools kafka || echo "going on: no history uses a Kafka topic"
	@tools/install-minio >/dev/null || echo "going on: no history uses a bucket"
	@test -f $(TEST_BUILD)/build.ninja || meson setup $(TEST_BUILD) -Dfault_points=true -Ddebug=false -Doptimization=2 $(MESON_FLAGS) >/dev/null
	@$(if $(PROGRAM),,ninja -C $(TEST_BUILD) --quiet trilha bindings/node/trilha.node)
	@echo "building the last release" && \
	  PATH="$$(tools/install-node --find):$$PATH" tools/test-python tests/release/previous.py >$(TEST_BUILD)/releases
	@$(if $(TRILHA_TEST_POSTGRES_URL),,tools/private-postgres run "$$(mktemp -u)" --no-fsync --) \
	  env PATH="$$(tools/install-node --find):$$PATH" tools/test-python tests/simulate/simulate.py $(or $(PROGRAM),$(TEST_BUILD)/trilha --addon $(TEST_BUILD)/bindings/node/trilha.node) \
	  $$(sed s/^/--release=/ $(TEST_BUILD)/releases) $(if $(SEED),--seed $(SEED)) $(if $(HISTORIES),--histories $(HISTORIES)) $(FLAGS)

restore-drill: build ## back up under load, destroy, restore and reconcile on both stores; prints RPO, RTO and lost effects
	@tools/install-deps build test
	@for store in sqlite postgresql; do tools/test-python tests/api/lifecycle/drill.py $(BUILD)/trilha --store $$store --messages 1000 --controls || exit 1; done

# consumer-handover  a consumer catches up with 260,000 events while it is killed at random (minutes)
# memory-calls       the Nth allocation fails, for every public call and every N (half an hour)
# memory-volume      memory and descriptors stay flat over a million events and ten thousand types
# seal-canaries      none of a million sealed values is readable in a file, a dump, a log line, a metric or a span
SOAK_TESTS = consumer-handover memory-calls memory-volume seal-canaries
SOAK_SIZES = TRILHA_HANDOVER_EVENTS=260000 TRILHA_TEST_THOROUGH=1 TRILHA_VOLUME_EVENTS=1000000 TRILHA_VOLUME_TYPES=10000 TRILHA_CANARIES=1000002

soak: ## four tests at full size, on both stores (T=consumer-handover, memory-calls, memory-volume or seal-canaries: one)
	@$(SOAK_SIZES) $(RUN_TESTS) --times=20 $(foreach name,$(or $(T),$(SOAK_TESTS)),$(name)-sqlite $(name)-postgresql)

requests: ## a million requests of the API on each store: the server's memory stays flat
	@tools/install-deps build bench
	@test -f build-bench/build.ninja || meson setup build-bench -Dtests=false --buildtype=release >/dev/null
	@ninja -C build-bench --quiet
	@bench/record bench/results/serve_memory.json bench/serve build-bench/trilha build-bench/bench/serve_direct --memory 1000000

# The pages show what was measured last; $(1): what is summed up at the end.
SHOWN = status=$$?; bench/figures docs/performance.md bench/README.md bench/dotnet/README.md bench/nestjs/README.md README.md LEIA-ME.md && bench/plots && bench/summary $(1) && exit $$status

bench: ## run the benchmarks (at most 20 minutes; T=NAME: one)
	@if command -v npm >/dev/null; then tools/install-tools node && { test -d bench/peers/node_modules || npm ci --prefix bench/peers --ignore-scripts --no-audit --no-fund; }; \
	  else echo "without node and npm, the benchmarks hosted and against_ajv are left out" >&2; fi
	@meson setup $$(test -f build-bench/build.ninja && echo --reconfigure) build-bench -Dtests=false --buildtype=release >/dev/null
	@ninja -C build-bench --quiet && meson test -C build-bench --benchmark --verbose $(if $(T),$(T),--no-suite peers --no-suite large); \
	  $(call SHOWN,$(if $(T),$(T),hosted against_ajv sqlite_append postgres_publish serve outbox footprint))

bench-dist: ## compare the self-contained addon's publishing rate with that of a build on Debian's libraries
	@$(MAKE) --no-print-directory dist T=linux-x64 BUILD=build-bench/self-contained
	@test -f build-bench/build.ninja || meson setup build-bench -Dtests=false --buildtype=release >/dev/null
	@ninja -C build-bench --quiet bindings/node/trilha.node
	@PATH=$$(tools/install-node --find):$$PATH bench/record bench/results/dist.json bench/against-postgres node bench/node/builds.mjs \
	  build-bench/self-contained/dist/trilha-node.tgz build-bench/bindings/node/trilha.node; $(call SHOWN,dist)

bench-large: ## run the benchmarks on up to ten million rows (up to two hours)
	@$(MAKE) --no-print-directory bench T='$(or $(T),outbox_large search sealed)'

# Set up anew, since what was installed now may not have been there before.
bench-peers: ## run the benchmarks against other programs, which npm installs into bench/peers
	@tools/install-deps build test bench valgrind
	@command -v npm >/dev/null || { echo "node and npm are needed" >&2; exit 1; }
	@tools/install-tools node
	@cd bench/peers && npm ci --ignore-scripts --no-audit --no-fund
	@meson setup $$(test -f build-bench/build.ninja && echo --reconfigure) build-bench -Dtests=false --buildtype=release >/dev/null
	@ninja -C build-bench --quiet && meson test -C build-bench --benchmark --verbose $(if $(T),$(T),--suite peers); \
	  $(call SHOWN,$(if $(T),$(T),peers consumers webhooks dotnet dotnet_instructions nestjs sqlite_bindings))

fuzz: ## run the fuzz targets (T=NAME: one; SECONDS=60 each)
	@tools/fuzz --seconds=$(SECONDS) $(T)

node-package: ## build the npm package for this machine and servers like it (build/trilha-node.tgz)
	@tools/install-deps build pack
	@command -v npm >/dev/null || { echo "Node 26 or later and npm are needed" >&2; exit 1; }
	@tools/install-tools node
	@bindings/node/scripts/prepare $(abspath $(BUILD))
	@rm -rf $(BUILD)/prebuilds
	@tools/carry-libraries $(BUILD)/prebuilds/linux-$$(node -p process.arch) $(BUILD)/bindings/node/trilha.node $(BUILD)/trilha
	@bindings/node/scripts/pack $(BUILD)/prebuilds $(BUILD)/trilha-node.tgz
	@echo "mkdir -p vendor && cp '$(abspath $(BUILD))/trilha-node.tgz' vendor && npm install ./vendor/trilha-node.tgz"

dotnet-package: ## build the NuGet packages for this machine and servers like it (build/nuget), installing the SDK if needed
	@tools/install-deps build pack
	@tools/install-dotnet >/dev/null
	@echo "building the library and the program; the first time, this takes a few minutes"
	@$(MAKE) --no-print-directory build
	@bindings/dotnet/scripts/pack $(BUILD) $(BUILD)/nuget
	@echo "export TRILHA_PACKAGES='$(abspath $(BUILD))/nuget' TRILHA_VERSION=$$(bindings/dotnet/scripts/version $(BUILD)/nuget)   # then follow docs/guide/dotnet.md, Quick start"

demo-dotnet: ## run the purchasing system of examples/dotnet on SQLite, with a failure and its repair; installs the .NET SDK unless the system has it
	@tools/install-deps build pack
	@echo "building the library and the program; the first time, this takes a few minutes"
	@$(MAKE) --no-print-directory build
	@examples/dotnet/build $(BUILD) Demo
	@"$$(tools/install-dotnet)/dotnet" $(BUILD)/purchasing/bin/Demo/debug/Demo.dll

dist: ## build the self-contained npm and NuGet packages, program and C library into build/dist (T=linux-x64: one; SOURCES=FILE: from a sources archive)
	@tools/install-deps build dist
	@tools/install-tools dist
	@PATH=$$(tools/install-node --find):$$PATH tools/dist --output $(BUILD)/dist $(if $(SOURCES),--sources $(SOURCES)) $(DIST_FLAGS) $(T)

test-dist: dist ## run them in root file systems that hold nothing else, arm64 under qemu; inspect those for macOS
	@tools/install-deps core roots
	@tools/private-postgres run "$$(mktemp -u)" --no-fsync -- tools/test-python tests/dist/test_dist.py $(BUILD)/dist $(T)

test-production: dotnet-package node-package ## follow the quick starts to an image's files for .NET and NestJS, and deliver where only the runtime is installed
	@tools/install-deps core
	@tools/install-tools nest-new
	@tools/private-postgres run "$$(mktemp -u)" --no-fsync -- tools/test-python tests/dist/test_production.py $(BUILD)

test-dotnet: ## test the NuGet packages on the self-contained library; installs the .NET SDK (700 MB, needs micromamba) unless the system has it
	@tools/install-deps test
	@tools/install-dotnet >/dev/null
	@$(MAKE) --no-print-directory dist T=linux-x64 BUILD=$(BUILD)/example
	@TRILHA_TEST=first_use tools/private-postgres run "$$(mktemp -u)" --no-fsync -- tools/test-python tests/dotnet/test_package.py $(BUILD)/example $(BUILD)/example/dist
	@tools/test-python tests/dotnet/test_tool.py $(BUILD)/example $(BUILD)/example/dist
	@tools/test-python tests/dotnet/test_deployment.py $(BUILD)/example $(BUILD)/example/dist

test-windows: build ## build for Windows, and test the program and the npm and NuGet packages under Wine (T=hazards, npm, nuget or bindings: one); needs micromamba
	@tools/install-deps core wine
	@tools/install-tools wine
	@tools/install-dotnet >/dev/null
	@$(MAKE) --no-print-directory dist T=win-x64 BUILD=$(BUILD)/windows
	@PATH=$$(tools/install-node --find):$$PATH tests/windows/run $(BUILD)/windows/dist $(BUILD) $(T)

test-portable: ## the tests of make test, waiting as on macOS (-Dos=portable)
	@$(MAKE) --no-print-directory test TEST_BUILD=build-portable MESON_FLAGS='-Dos=portable $(MESON_FLAGS)'

example-nestjs: node-package ## build examples/nestjs and run it on a temporary PostgreSQL server
	@tools/install-deps build test
	@tools/install-tools orm
	@PATH=$$(tools/install-node --find):$$PATH && examples/nestjs/build $(BUILD)/trilha-node.tgz && tools/private-postgres run "$$(mktemp -u)" -- \
	  sh -c 'cd examples/nestjs && DATABASE_URL=$$TRILHA_TEST_POSTGRES_URL node dist/src/main.js'

demo-kafka: ## run the colonies of examples/nestjs as separate services, with a temporary Kafka broker between them
	@tools/install-deps build test
	@tools/install-tools orm kafka
	@$(MAKE) --no-print-directory build
	@PATH=$$(tools/install-node --find):$$PATH && $(MAKE) --no-print-directory node-package >/dev/null && \
	  examples/nestjs/build $(BUILD)/trilha-node.tgz && examples/nestjs/demo-kafka $(BUILD)/trilha

install: build ## install to PREFIX (/usr/local)
	@meson configure $(BUILD) --prefix=$(abspath $(PREFIX)) >/dev/null && meson install -C $(BUILD)

uninstall: ## remove what `make install` installed; data and configuration stay
	@test -f $(BUILD)/meson-logs/install-log.txt || { echo "$(BUILD) has no record of an installation: run make install with the same PREFIX first" >&2; exit 1; }
	@ninja -C $(BUILD) uninstall

deb: ## build the Debian packages into build/deb
	@tools/install-deps build deb
	@tools/build-deb

fresh: ## prove `make demo` and `make test` on an empty Debian (root, needs debootstrap)
	@tools/try-fresh

clean: ## remove every build folder
	@rm -rf build build-test build-asan build-tsan build-bench build-fuzz build-clang build-deb build-portable build-ci \
	  build-tools tools/node/node_modules bindings/node/node_modules bindings/node/dist bindings/node/prebuilds \
	  tests/orm/node_modules tests/nest-new/node_modules tests/publication/node_modules tests/node-hosts/*/node_modules tests/mounted/*/node_modules examples/nestjs/node_modules examples/nestjs/generated examples/nestjs/dist
