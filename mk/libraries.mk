# The libraries of each program.

# Debian 12 has no llhttp library, so the sources in its package node-llhttp become a part of
# libshoal.a.  They are llhttp 8, which needs its strict mode to reject the same input as llhttp 9.
has_llhttp := $(shell $(CC) $(CPPFLAGS) -E -include llhttp.h -xc /dev/null >/dev/null 2>&1 && \
	echo 1)
ifeq ($(has_llhttp),)
LLHTTP_OBJS := $(patsubst %,$(B)/llhttp/%.o,api http llhttp)
override CPPFLAGS += -isystem /usr/share/include/llhttp -DLLHTTP_STRICT_MODE=1
endif

# libpq is loaded at run time, so only its header is needed.  Debian keeps it in a subdirectory.
# /usr/include is left out, because naming it with -isystem changes the order of the system headers.
ifndef LIBPQ_INCLUDE
LIBPQ_INCLUDE := $(or $(shell pkg-config --variable=includedir libpq 2>/dev/null), \
	$(shell pg_config --includedir 2>/dev/null),/usr/include/postgresql)
endif
override CPPFLAGS += $(addprefix -isystem ,$(filter-out /usr/include,$(LIBPQ_INCLUDE)))

LIBRARY_HEADERS := sodium.h sqlite3.h uv.h llhttp.h zlib.h hiredis/hiredis.h libpq-fe.h

# Small libraries are linked statically, which cuts the start-up time by up to a quarter.  They are
# linked dynamically with SHARED=1, or if the system lacks their static archives.
archive = $(filter /%,$(shell $(CC) -print-file-name=lib$1.a 2>/dev/null))
library = $(or $(if $(SHARED),,$(call archive,$1)),-l$1)
hiredis := $(call library,hiredis)
llhttp := $(if $(has_llhttp),$(call library,llhttp))
LDLIBS := $(call library,sodium)
LDLIBS_raftctl := $(llhttp)
LDLIBS_raftctl-snapshot := -lz
LDLIBS_keygen-tls := -lcrypto
LDLIBS_chordsim := -lm
LDLIBS_raftd := -luv $(llhttp) -lz
LDLIBS_chordd := -luv $(llhttp)
LDLIBS_chordctl := $(llhttp)
LDLIBS_dlock := $(hiredis) $(llhttp)
LDLIBS_guard := $(hiredis) $(llhttp)
LDLIBS_dcache := $(hiredis) $(llhttp)
LDLIBS_sagarun := $(hiredis) $(llhttp)
LDLIBS_evlog-sqlite := -lsqlite3
LDLIBS_tally := $(llhttp)
LDLIBS_span := $(llhttp)
LDLIBS_vigil := $(llhttp)
LDLIBS_shoal := $(llhttp)
LDLIBS_vigild := -luv $(llhttp)
TEST_LDLIBS := -lcmocka -ljansson -luv $(llhttp) -lz -lhiredis
BENCH_LDLIBS := -lsqlite3 -luv $(llhttp)
