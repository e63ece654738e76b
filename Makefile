# shoal's build. Files are found by wildcard: adding a tool or a test adds no line here.
# `make help` lists the targets; docs/dev/testing.md has the variants.

VERSION := $(file <VERSION)
PREFIX ?= /usr/local
FUZZ_SECONDS ?= 60
MINUTES ?= 60

# One build tree per variant, so that a sanitizer build leaves no stale object in the plain one.
comma := ,
variant := $(SAN) $(if $(COV),cov) $(if $(DEV),dev) $(if $(FUZZ),fuzz)
B := build$(subst $(comma),-,$(subst $() ,,$(addprefix -,$(variant))))
# Quotes any text, such as a path or a pattern, as one shell word.
quote = '$(subst ','\'',$1)'
# Turns a list of variable names into assignments for a command's environment.
settings = $(foreach v,$1,$v=$(call quote,$($v)))
ifneq ($(words $(B)),1)
$(error B=$(call quote,$(B)) must be one directory without blanks in its name)
endif

# With sanitizers, -Og -g1 compiles in less than half the time and still gives reports their lines.
# The fuzzers run for a long time, so they are optimized more.
# Line tables are enough for stack traces and profiles, and compile a fifth faster than -g.
DEBUG_INFO ?= -g1
CFLAGS ?= $(if $(COV),-O1 -g1,$(if $(SAN),$(if $(FUZZ),-O1,-Og) -g1,-O2 $(DEBUG_INFO)))
ifneq ($(COV)$(FUZZ),)
CC := clang-22
else ifeq ($(origin CC),default)
CC := $(shell scripts/compiler)
endif
# gold links a test program in a third of the time that the default linker takes, but it prints
# hundreds of warnings about the sanitizer library of clang.
gold := $(if $(findstring clang,$(CC)),,$(shell command -v ld.gold))
LDFLAGS ?= -Wl,-z,relro,-z,now $(if $(and $(SAN),$(gold)),-fuse-ld=gold)
include mk/libraries.mk

WARN := -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wno-sign-conversion -Wformat=2 \
	-Wstrict-prototypes -Wmissing-prototypes -Wold-style-definition -Wwrite-strings \
	-Wcast-align -Wcast-qual -Wundef -Wvla -Wimplicit-fallthrough -Wnull-dereference \
	$(if $(DEV),-Werror)
# char is signed on x86 but not on arm64, and the code detects non-ASCII bytes with *p < 0.
signed_char := $(if $(filter x86%,$(shell $(CC) -dumpmachine 2>/dev/null)),,-fsigned-char)
HARD := -fstack-protector-strong -fstack-clash-protection -fno-strict-aliasing -fPIE \
	$(signed_char) \
	$(if $(SAN)$(COV),,-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
# With %c the counters are a shared mapping of a file, so they also count a process that is killed.
coverage_flags := -fprofile-instr-generate=$(call quote,$(abspath $(B))/counters/%c%m.profraw) \
	-fcoverage-mapping -fprofile-update=atomic -mllvm -runtime-counter-relocation \
	-Qunused-arguments
INSTRUMENT := $(if $(SAN),-fsanitize=$(SAN) -fno-omit-frame-pointer -fno-sanitize-recover=all \
	-DSHOAL_SANITIZED) \
	$(if $(COV),$(coverage_flags)) $(if $(FUZZ),-fsanitize=fuzzer-no-link)

# Include paths are relative to lib, or to cmd/TOOL for a tool's own headers.
override CPPFLAGS += -D_GNU_SOURCE -DSHOAL_VERSION='"$(VERSION)"' -Ilib
override CFLAGS += -std=c23 $(WARN) $(HARD) -fvisibility=hidden $(INSTRUMENT)
pie := $(if $(findstring -static,$(LDFLAGS)),,-pie)
override LDFLAGS += $(pie) -Wl,--as-needed $(INSTRUMENT)

# Sources and programs.  The guards are one helper, cmd/guard, with a link in bin for each name.
GUARDS := $(if $(wildcard cmd/guard),backoff breaker bulkhead deadline ratelimit)
LIB_SRCS := $(sort $(wildcard lib/*/*.c lib/*/*/*.c))
SQL_OBJS := $(patsubst %,$(B)/%.o,$(sort $(wildcard lib/*/*.sql lib/*/*/*.sql)))
# Helpers with several files have a folder in cmd, like the tools.  The others are in cmd/libexec.
HELPER_DIRS := $(notdir $(wildcard cmd/guard cmd/vigild cmd/evlog-sqlite))
TOOLS := $(filter-out $(HELPER_DIRS),$(sort $(patsubst cmd/%.c,%,$(wildcard cmd/*.c)) \
	$(patsubst cmd/%/main.c,%,$(wildcard cmd/*/main.c))))
HELPERS := $(sort $(HELPER_DIRS) $(patsubst cmd/libexec/%.c,%,$(wildcard cmd/libexec/*.c)))
STATIC_SRCS := $(wildcard cmd/static/*.c)
SIM := $(patsubst %.c,$(B)/%,$(wildcard tests/sim/sim.c))
TESTLIB_SRCS := $(filter-out tests/sim/sim.c,$(sort \
	$(wildcard tests/lib/*.c tests/*/lib/*.c tests/linearizability/*.c tests/sim/*.c)))
UNITS := $(patsubst %.c,$(B)/%,$(sort $(wildcard tests/*/unit/t_*.c)))
FUZZERS := $(patsubst %.c,$(B)/%,$(sort $(wildcard tests/*/fuzz/f_*.c)))
CRASHERS := $(patsubst %.c,$(B)/%,$(sort $(wildcard tests/*/crash/*.c)))
FAULTS := $(patsubst %.c,$(B)/%,$(filter-out %_preload.c,$(sort $(wildcard tests/programs/*.c))))
PRELOADS := $(patsubst %.c,$(B)/%.so,$(sort $(wildcard tests/programs/*_preload.c)))
BENCHES := $(patsubst %.c,$(B)/%,$(sort $(wildcard tests/bench/*.c tests/*/bench/*.c)))
SHELLS := bash zsh fish

tool_srcs = $(sort $(or $(wildcard cmd/$1/*.c cmd/$1/*/*.c),cmd/$1.c))
helper_srcs = $(call tool_srcs,$(if $(filter $(HELPER_DIRS),$1),,libexec/)$1)
obj = $(patsubst %.c,$(B)/%.o,$1)
# A daemon's web page is compiled into its program; see lib/daemon/page.h.
page_obj = $(patsubst %,$(B)/%.o,$(wildcard cmd/$1/page.html))
BINS := $(TOOLS:%=$(B)/bin/%) $(HELPERS:%=$(B)/libexec/%) $(GUARDS:%=$(B)/bin/%)
COMPLETIONS := $(foreach s,$(SHELLS),$(patsubst %,$(B)/completions/$s/%,$(TOOLS) $(GUARDS)))
LIB := $(B)/libshoal.a
TESTLIB := $(B)/libtest.a
TESTS := $(UNITS) $(FUZZERS) $(CRASHERS) $(SIM)

OBJS := $(call obj,$(LIB_SRCS) $(foreach t,$(TOOLS),$(call tool_srcs,$t)) \
	$(foreach h,$(HELPERS),$(call helper_srcs,$h)) $(STATIC_SRCS) $(TESTLIB_SRCS) \
	$(wildcard tests/lib/fuzz/replay.c)) \
	$(TESTS:%=%.o) $(FAULTS:%=%.o) $(BENCHES:%=%.o)

say = $(if $(V),,@printf '  %-5s %s\n' $1 '$@';)
link = $(call say,LD)$(CC) $(CFLAGS) $(LDFLAGS) -o $@
# An inner make uses all processors, unless the caller has given -j.
jobs = $(if $(filter -j%,$(MAKEFLAGS)),,-j$(or $(shell nproc 2>/dev/null),2))
# Builds goals in an inner make that prints its progress instead of each file.
build_briefly = $(if $(V),,scripts/build-progress) $(MAKE) --no-print-directory $(jobs)

all: $(LIB) $(BINS) $(COMPLETIONS)	## build every tool (the default); V=1 shows the commands

# .flags records the compiler's options, so that changing them recompiles everything.  .files
# records the list of objects, so that adding or removing a source file relinks.
FLAGS := $(CC) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS) $(LDLIBS) $(TEST_LDLIBS) $(BENCH_LDLIBS) \
	$(foreach h,$(HELPERS) $(TOOLS),$(LDLIBS_$h))
ifneq ($(strip $(file <$(B)/.flags)),$(strip $(FLAGS)))
$(B)/.flags: FORCE
endif
ifneq ($(strip $(file <$(B)/.files)),$(strip $(OBJS) $(SQL_OBJS)))
$(B)/.files: FORCE
endif
stamp = @mkdir -p $(@D) && printf '%s\n' $(call quote,$(strip $1)) >$@

$(B)/.flags:
	@scripts/compiler $(CC)
	@printf '#include <%s>\n' $(LIBRARY_HEADERS) | \
	    $(CC) $(CPPFLAGS) -E - >/dev/null 2>&1 || { \
	    echo "make: a library's header is missing" >&2; \
	    NO_INSTALL=1 scripts/deps compile; exit 69; }
	$(call stamp,$(FLAGS))

$(B)/.files:
	$(call stamp,$(OBJS) $(SQL_OBJS))

# Compiling and linking.
$(B)/tests/%: private override CFLAGS += -Wno-conversion
# Optimizing a test takes longer than running it.  Benchmarks, the simulator and the checker of
# histories are the exceptions.
$(UNITS:%=%.o) $(FUZZERS:%=%.o) $(call obj,$(wildcard tests/lib/*.c tests/*/lib/*.c)): \
	private override CFLAGS += $(if $(FUZZ),,-O0 -U_FORTIFY_SOURCE)
$(B)/tests/%: private override CPPFLAGS += -Itests -Itests/lib \
	$(patsubst %/,-I%,$(sort $(wildcard tests/*/lib/)))

$(OBJS): $(B)/%.o: %.c $(B)/.flags
	@mkdir -p $(@D)
	$(call say,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<

# The sources are not prerequisites, so that the rule for .flags can name their missing package.
$(LLHTTP_OBJS): $(B)/llhttp/%.o: $(B)/.flags
	@mkdir -p $(@D)
	$(call say,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -w -c -o $@ /usr/share/llhttp/$*.c

$(LIB): $(call obj,$(filter-out $(OMITTED_SRCS),$(LIB_SRCS))) $(SQL_OBJS) $(LLHTTP_OBJS) $(B)/.files
	@rm -f $@
	$(call say,AR)$(AR) rcs $@ $(filter %.o,$^)

$(TESTLIB): $(call obj,$(TESTLIB_SRCS)) $(B)/.files
	@rm -f $@
	$(call say,AR)$(AR) rcs $@ $(filter %.o,$^)

# In a page, a comment line that names a shared HTML part, a style sheet or a script is replaced by
# that file.
page_html := $(patsubst %,lib/daemon/page_%.html,head body foot)
page_parts := lib/daemon/page.css lib/daemon/page.js $(wildcard cmd/*/page*.css cmd/*/page*.js)
$(B)/cmd/%/page.html.c: cmd/%/page.html lib/daemon/page.h $(page_html) $(page_parts)
	@mkdir -p $(@D)
	$(call say,GEN){ echo '#include "daemon/page.h"'; \
	    echo 'static const unsigned char bytes[] = {'; \
	    sed $(foreach p,$(page_html),-e '\,^<!-- $p -->$$,{r $p' -e 'd}') $< | \
	        sed -e 's/@NAME@/$(patsubst vigild,vigil,$(notdir $*))/' \
	            $(foreach p,$(page_parts),-e '\,^/\* $p \*/$$,{r $p' -e 'd}') | \
	        od -An -v -tu1 | sed 's/  */,/g; s/^,//; s/$$/,/'; \
	    echo '}; const struct span page_html = {(const char *)bytes, sizeof(bytes)};'; } >$@

# A schema for PostgreSQL, NAME.sql, becomes the string NAME_sql.
$(SQL_OBJS:.o=.c): $(B)/%.sql.c: %.sql
	@mkdir -p $(@D)
	$(call say,GEN){ echo 'extern const char $(*F)_sql[]; const char $(*F)_sql[] = {'; \
	    od -An -v -td1 $< | sed 's/  */,/g; s/^,//; s/$$/,/'; \
	    echo '0};'; } >$@

$(SQL_OBJS) $(B)/cmd/vigil/shipped_cron.o: %.o: %.c $(B)/.flags
	$(call say,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -c -o $@ $<

# The file that `vigil setup` writes to /etc/cron.d.
$(B)/cmd/vigil/shipped_cron.c: share/cron/shoal
	@mkdir -p $(@D)
	$(call say,GEN){ echo 'extern const char shipped_cron[]; const char shipped_cron[] = {'; \
	    od -An -v -tu1 $< | sed 's/  */,/g; s/^,//; s/$$/,/'; \
	    echo '0};'; } >$@

$(B)/bin/vigil: $(B)/cmd/vigil/shipped_cron.o

$(B)/cmd/%/page.html.o: $(B)/cmd/%/page.html.c $(B)/.flags
	$(call say,CC)$(CC) $(CPPFLAGS) $(CFLAGS) -c -o $@ $<

define tool_rule
$(B)/cmd/$1/%.o: private override CPPFLAGS += -Icmd/$1

$(B)/bin/$1: $(call obj,$(call tool_srcs,$1)) $(call page_obj,$1) $(LIB) $(B)/.files
	@mkdir -p $$(@D)
	$$(link) $$(filter %.o,$$^) $(LIB) $$(LDLIBS_$1) $$(LDLIBS)
endef
$(foreach t,$(TOOLS),$(eval $(call tool_rule,$t)))

define completion_rule
$(SHELLS:%=$(B)/completions/%/$1): $(B)/completions/%/$1: $(B)/bin/$1
	@mkdir -p $$(@D)
	$$(call say,GEN)$(B)/bin/$1 --completion $$* >$$@
endef
$(foreach t,$(TOOLS) $(GUARDS),$(eval $(call completion_rule,$t)))

define helper_rule
$(B)/libexec/$1: $(call obj,$(call helper_srcs,$1)) $(call page_obj,$1) $(LIB) $(B)/.files
	@mkdir -p $$(@D)
	$$(link) $$(filter %.o,$$^) $(LIB) $$(LDLIBS_$1) $$(LDLIBS)
endef
$(foreach h,$(HELPERS),$(eval $(call helper_rule,$h)))

$(GUARDS:%=$(B)/bin/%): $(B)/libexec/guard
	@mkdir -p $(@D)
	$(call say,LN)ln -sf ../libexec/guard $@

# Wrapped allocators let a test make any allocation fail; see tests/lib/fail_alloc.h.
alloc := $(B)/tests/lib/fail_alloc.o
$(UNITS) $(CRASHERS) $(SIM): private override LDFLAGS += \
	-Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=reallocarray,--wrap=aligned_alloc

$(UNITS) $(CRASHERS) $(SIM): %: %.o $(alloc) $(TESTLIB) $(LIB) $(B)/.files
	$(link) $< $(alloc) $(TESTLIB) $(LIB) $(TEST_LDLIBS) $(LDLIBS)

# Helper programs of the bats tests.  Preloaded libraries are built without sanitizers, because
# other programs load them too.
$(FAULTS): %: %.o $(TESTLIB) $(LIB) $(B)/.files
	$(link) $< $(TESTLIB) $(LIB) $(TEST_LDLIBS) $(LDLIBS)

$(PRELOADS): $(B)/%.so: %.c $(B)/.flags
	@mkdir -p $(@D)
	$(call say,CC)$(CC) -D_GNU_SOURCE -std=c23 $(WARN) -O2 -g -fPIC -shared -o $@ $<

$(BENCHES): %: %.o $(TESTLIB) $(LIB) $(B)/.files
	$(link) $< $(TESTLIB) $(LIB) $(BENCH_LDLIBS) $(LDLIBS)

# A fuzz target is linked with libFuzzer (FUZZ=1) or with a main that replays its corpus.
fuzz_main := $(if $(FUZZ),,$(B)/tests/lib/fuzz/replay.o)
$(FUZZERS): %: %.o $(fuzz_main) $(TESTLIB) $(LIB) $(B)/.files
	$(link) $(if $(FUZZ),-fsanitize=fuzzer) $< $(fuzz_main) $(TESTLIB) $(LIB) $(TEST_LDLIBS) \
	    $(LDLIBS)

# Targets for users.  Each installs missing packages first, and builds and runs in an inner make.
deps:	## install what building and `make check` need (NO_INSTALL=1 only lists it)
	@scripts/deps build
	@# Debian's jq takes 35 ms to start, and newer versions 5, so the tests' assertions use a
	@# newer jq (tests/lib/common.bash) if micromamba can install it.
	@[ -n "$(NO_INSTALL)" ] || [ -x build/jq/bin/jq ] || ! command -v micromamba >/dev/null || \
	    micromamba create -y -q -p build/jq -c conda-forge 'jq>=1.7' >/dev/null 2>&1 || :

deps-servers:	## install the servers and clients that check-servers needs
	@scripts/deps servers
	@cmp -s tests/raftd/servers/npm/package-lock.json build/npm/.installed || { \
	    mkdir -p build/npm && cp tests/raftd/servers/npm/*.json build/npm && \
	    npm ci --prefix build/npm --engine-strict --ignore-scripts --no-audit --no-fund \
	        --loglevel=error >/dev/null && \
	    cp tests/raftd/servers/npm/package-lock.json build/npm/.installed; } || { \
	    echo 'make: cannot install the npm packages of the tests;' \
	        'check that Node.js 26 or later and its npm are in PATH' >&2; exit 69; }
	@# These programs come from conda-forge.  Without micromamba, their tests are skipped.
	@[ -x build/runners/bin/act ] || ! command -v micromamba >/dev/null || \
	    micromamba create -y -q -p build/runners -c conda-forge 'act>=0.2.84' >/dev/null
	@[ -x build/consul/bin/consul ] || command -v consul >/dev/null || \
	    ! command -v micromamba >/dev/null || \
	    micromamba create -y -q -p build/consul -c conda-forge consul >/dev/null
	@[ -x build/valkey/bin/valkey-server ] || command -v valkey-server >/dev/null || \
	    ! command -v micromamba >/dev/null || \
	    micromamba create -y -q -p build/valkey -c conda-forge valkey-server >/dev/null
	@[ -x build/redis/bin/redis-server ] || ! command -v micromamba >/dev/null || \
	    micromamba create -y -q -p build/redis -c conda-forge 'redis-server>=8' >/dev/null
	@[ -x build/s3/bin/minio ] || ! command -v micromamba >/dev/null || \
	    micromamba create -y -q -p build/s3 -c conda-forge minio-server minio-client rclone \
	    >/dev/null

deps-lint: deps
	@scripts/deps lint
	@[ -n "$(NO_INSTALL)" ] || [ -x build/actionlint/bin/actionlint ] || \
	    command -v actionlint >/dev/null || ! command -v micromamba >/dev/null || \
	    micromamba create -y -q -p build/actionlint -c conda-forge actionlint >/dev/null
	@# Debian's cppcheck does not know C23.
	@[ -n "$(NO_INSTALL)" ] || [ -x build/cppcheck/bin/cppcheck ] || \
	    ! command -v micromamba >/dev/null || \
	    micromamba create -y -q -p build/cppcheck -c conda-forge 'cppcheck>=2.20' >/dev/null

check: deps	## the unit tests and the main tests of each verb; TEST=PATTERN runs any others
	+@$(build_briefly) check-programs $(if $(TEST),,SUITE=quick)
	@$(MAKE) --no-print-directory run-check $(if $(TEST),,SUITE=quick)

check-all: deps	## all tests that need no server; SAN=address,undefined for sanitizers
	+@$(build_briefly) check-programs
	@$(MAKE) --no-print-directory run-check

# Only root runs static.bats.  Its first build compiles libpq and libcurl, which beside the other
# tests can exceed the time limit of a test file.
check-servers: deps deps-servers	## the tests with real servers and clients; TEST=PATTERN
	@[ -n $(call quote,$(TEST)$(SUITE)) ] || [ "$$(id -u)" -ne 0 ] || \
	    $(MAKE) --no-print-directory static
	@$(MAKE) --no-print-directory $(jobs) run-check TEST=$(call quote,/servers/.*$(TEST))

check-released: deps	## the previous release's programs and these in one cluster or store
	@scripts/released && scripts/released 7cdb036
	@$(MAKE) --no-print-directory $(jobs) run-check TEST=$(call quote,^released/.*$(TEST))

check-examples: deps	## the examples in the previous release's pages, with these programs
	+@$(build_briefly) -s all
	@$(call settings,B) scripts/released-examples

check-packages:	## as root: build, install and upgrade the Debian packages
	@[ "$$(id -u)" -eq 0 ] || { echo 'make: the package tests need root' >&2; exit 77; }
	@$(MAKE) --no-print-directory soak TEST='^packages/(deb|fleet|timers|upgrade)'

fuzz_variant := FUZZ=1 SAN=address,undefined
soak: deps	## planted bugs, long tests and fuzzing for MINUTES (60); TEST=PATTERN in full
ifeq ($(TEST),)
	@$(MAKE) --no-print-directory deps-servers deps-lint
	+@$(build_briefly) -s all tests
	+@$(build_briefly) -s fuzzers $(fuzz_variant)
	@$(call settings,B MINUTES) scripts/soak
else
	$(if $(findstring month,$(TEST)),@[ "$$(id -u)" -ne 0 ] || scripts/deps month)
	$(if $(findstring packages,$(TEST)),@[ "$$(id -u)" -ne 0 ] || scripts/deps machines)
	@$(MAKE) --no-print-directory $(jobs) run-check SOAK=1
endif

# These suites keep their usual number of rounds, because their long forms overload two cores.
redis_soaked := ^(dlock|guard|dcache|net)/servers/.*(redis|sentinel|cluster)
redis_failovers := net/servers/soak/failovers
soak-redis: deps deps-servers	## all forms of Redis, with each installed version
	@for server in $$(command -v redis-server) $(abspath $(wildcard \
	    build/redis/bin/redis-server build/valkey/bin/valkey-server)); do \
	    export REDIS_SERVER=$$server; $$server --version || exit; \
	    $(MAKE) --no-print-directory $(jobs) run-check TEST=$(call quote,$(redis_soaked)) || \
	        exit; \
	    $(MAKE) --no-print-directory run-check SOAK=1 TEST=$(redis_failovers) || exit; \
	done

# The demo's programs are linked with a part of the library.  A later `make` reuses the objects.
demo_tools := chordctl chordd dlock evlog raftctl raftd sagarun vigil
demo_omits := $(patsubst %,lib/%/%,dcache tally)
demo:	## a cluster and a ring, killed nodes, a job that runs once, a rollback and an alert
	@scripts/deps demo
	+@$(build_briefly) demo-programs LIB=$(B)/libdemo.a OMITTED_SRCS='$(demo_omits)'
	@$(call settings,B) scripts/with-build scripts/demo

demo-programs: $(demo_tools:%=$(B)/bin/%)
	@:

demo-%:	## a longer demo; demo-all runs those that need no server, unlike demo-postgres
	@scripts/deps $(if $(filter postgres,$*),demo-postgres,demos)
	@$(MAKE) --no-print-directory $(jobs) run-demo DEMO=$(call quote,$*)

bench: deps	## measure against the peers, printed as ratios; BENCH=PATTERN for some
	$(if $(BENCH),,@scripts/deps bench)
	@$(MAKE) --no-print-directory $(jobs) run-bench

fuzz: deps	## fuzz every parser for FUZZ_SECONDS each (60); FUZZ_TARGET=PATTERN for some
	@scripts/deps lint
	@$(MAKE) --no-print-directory $(jobs) run-fuzz $(fuzz_variant)

sim: deps	## simulated clusters: SEED=FIRST, and SEEDS=COUNT or SIM_SECONDS=TIME
	@$(MAKE) --no-print-directory $(jobs) run-sim

check-paper: deps	## compare chordsim with the figures of the Chord papers; takes minutes
	@$(MAKE) --no-print-directory $(jobs) run-check-paper

bugs: deps	## plant each bug and check that the tests catch it; ONLY=NN for one bug
	@$(call settings,B ONLY) MAKE='$(MAKE)' scripts/bugs

lint: deps-lint	## check the changed files; ALL=1: all, SINCE=REV: since then; lint-quick in seconds
	@$(call settings,B SINCE WARN) scripts/lint $(if $(ALL),--all)

lint-%: deps-lint
	@$(call settings,B SINCE WARN) scripts/lint $(if $(ALL),--all) $(call quote,$*)

coverage: deps	## the lines and branches that the tests reach; TEST=PATTERN, DIR=FOLDER for some
	@scripts/deps coverage
	$(if $(TEST),,@$(MAKE) --no-print-directory deps-servers)
	+@$(build_briefly) all check-programs COV=1
	@$(MAKE) --no-print-directory run-coverage COV=1

# The runner lists the programs that the chosen tests need, and "tools" if they start the tools.
runner_settings = $(call settings,B ROUNDS SHARD SOAK SUITE TEST) SHOAL_SAN=$(call quote,$(SAN))
needed := $(if $(filter run-check check-programs,$(MAKECMDGOALS)), \
	$(shell $(runner_settings) tests/run --needs))
check-programs: $(filter $(TESTS),$(needed)) \
	$(if $(filter tools,$(needed)),all $(FAULTS) $(PRELOADS))
	@:

run-check: check-programs
	@$(runner_settings) scripts/with-build tests/run

run-sim: $(SIM)
	@$(SIM) $(SIM_SECONDS:%=-t %) $(or $(SEED),$$(date +%s)) \
	    $(or $(SEEDS),$(if $(SIM_SECONDS),100000000,100))

run-check-paper: $(B)/bin/chordsim
	@$< paper $(if $(SEED),--seed $(SEED))

run-coverage:
	@scripts/coverage reset $(B)
	-@$(MAKE) --no-print-directory run-check ROUNDS=few
	$(if $(TEST),,-@$(MAKE) --no-print-directory run-check ROUNDS=few TEST=/servers/)
	@scripts/coverage report $(B) $(call quote,$(DIR))

run-demo: all
	@$(call settings,B DEMO) scripts/with-build scripts/demo

run-bench: all benches $(FAULTS) $(PRELOADS)
	@$(call settings,B BENCH) scripts/with-build scripts/bench

run-fuzz: $(FUZZERS)
	@$(call settings,B FUZZ_SECONDS FUZZ_TARGET) scripts/with-build scripts/fuzz

completions: all	## regenerate completions/ after a change of options or verbs
	@rm -rf completions && cp -r $(call quote,$(B)/completions) completions

reference:	## regenerate docs/reference/ after a change of man pages
	@scripts/reference

bench-page:	## write the figures of the last complete `make bench` into docs/
	@scripts/bench-page $(call quote,$(B)/figures.tsv)

screenshots: all	## regenerate docs/images/ after a change of the web pages; needs Chromium
	@$(call settings,B) scripts/with-build scripts/screenshots
	@$(call settings,B) scripts/with-build scripts/chord-chart >docs/images/chordsim.svg

tests: $(TESTS) $(FAULTS) $(PRELOADS)	## build the test programs only

benches: $(BENCHES)

fuzzers: $(FUZZERS)

include mk/install.mk

# These goals build in a second make.  With -j it must not write the same files as this make.
$(filter static check check-% soak soak-% demo demo-% bench sim bugs,$(MAKECMDGOALS)): \
	| $(filter all tests benches,$(MAKECMDGOALS))

clean:	## remove this variant's build tree
	rm -rf $(call quote,$(B))

help:	## list the targets
	@sed -n 's/%:/NAME:/; s/^\([a-zA-Z-]*\):[^#]*## \(.*\)/\1\t\2/p' Makefile mk/*.mk | \
	    while IFS='	' read -r t d; do printf '%-14s %s\n' "$$t" "$$d"; done

-include $(OBJS:.o=.d)

FORCE:
.PHONY: all FORCE completions reference screenshots deps deps-servers check check-all \
	bench-page check-paper check-programs check-servers check-examples check-packages \
	demo-programs deps-lint fuzzers soak-redis \
	check-released soak demo bench fuzz sim bugs lint coverage run-check run-check-paper \
	run-coverage run-sim run-demo run-bench run-fuzz tests benches clean help
.DELETE_ON_ERROR:
.PRECIOUS: $(B)/cmd/%/page.html.c
