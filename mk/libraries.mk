# The libraries of each program.

# The HTTP parser is llhttp where the system has it, because http_parser is no longer maintained.
has_llhttp := $(shell $(CC) $(CPPFLAGS) -E -include llhttp.h -xc /dev/null >/dev/null 2>&1 && \
	echo 1)
HTTP_PARSER ?= $(if $(has_llhttp),llhttp,http_parser)
ifeq ($(filter llhttp http_parser,$(HTTP_PARSER)),)
$(error HTTP_PARSER must be llhttp or http_parser)
endif
parser_flag = -DUSE_LLHTTP=$(if $(filter llhttp,$1),1,0)
$(B)/lib/net/http/http_syntax.o: private override CPPFLAGS += $(call parser_flag,$(HTTP_PARSER))

# libpq is loaded at run time, so only its header is needed.  Debian keeps it in a subdirectory.
# /usr/include is left out, because naming it with -isystem changes the order of the system headers.
ifndef LIBPQ_INCLUDE
LIBPQ_INCLUDE := $(or $(shell pkg-config --variable=includedir libpq 2>/dev/null), \
	$(shell pg_config --includedir 2>/dev/null),/usr/include/postgresql)
endif
override CPPFLAGS += $(addprefix -isystem ,$(filter-out /usr/include,$(LIBPQ_INCLUDE)))

LIBRARY_HEADERS := sodium.h sqlite3.h uv.h $(HTTP_PARSER).h zlib.h hiredis/hiredis.h libpq-fe.h

# Small libraries are linked statically, which cuts the start-up time by up to a quarter.  They are
# linked dynamically with SHARED=1, or if the system lacks their static archives.
archive = $(filter /%,$(shell $(CC) -print-file-name=lib$1.a 2>/dev/null))
library = $(or $(if $(SHARED),,$(call archive,$1)),-l$1)
hiredis := $(call library,hiredis)
http_parser := $(call library,$(HTTP_PARSER))
LDLIBS := $(call library,sodium)
LDLIBS_raftctl := $(http_parser)
LDLIBS_raftctl-snapshot := -lz
LDLIBS_keygen-tls := -lcrypto
LDLIBS_chordsim := -lm
LDLIBS_raftd := -luv $(http_parser) -lz
LDLIBS_chordd := -luv $(http_parser)
LDLIBS_chordctl := $(http_parser)
LDLIBS_dlock := $(hiredis) $(http_parser)
LDLIBS_guard := $(hiredis) $(http_parser)
LDLIBS_dcache := $(hiredis) $(http_parser)
LDLIBS_sagarun := $(hiredis) $(http_parser)
LDLIBS_evlog-sqlite := -lsqlite3
LDLIBS_tally := $(http_parser)
LDLIBS_span := $(http_parser)
LDLIBS_vigil := $(http_parser)
LDLIBS_shoal := $(http_parser)
LDLIBS_vigild := -luv $(http_parser)
TEST_LDLIBS := -lcmocka -ljansson -luv -l$(HTTP_PARSER) -lz -lhiredis
BENCH_LDLIBS := -lsqlite3 -luv -l$(HTTP_PARSER)
