# Runs the HTTP tests with the parser that this build does not use.

other_parser := $(filter-out $(HTTP_PARSER),llhttp http_parser)
other_tree := $(B)/$(other_parser)
http_programs := $(filter $(addprefix $(B)/tests/net/, \
	unit/t_net_http% unit/t_net_conn% unit/t_net_peer fuzz/f_net_http%),$(TESTS))
http_bats := raftd/raftd-hostile raftd/raftd-kv raftd/raftd-nodes chordd/chordd-hostile \
	vigil/vigil-ping
http_tests := ^($(subst $() ,|,$(http_programs:$(B)/tests/%=%) $(http_bats:%=%.bats)))

check-parser: deps	## the HTTP tests with the other parser (llhttp or http_parser)
	@scripts/deps parsers
	@$(MAKE) --no-print-directory $(jobs) run-check-parser

# Debian 12 has no llhttp library, but its package node-llhttp has the sources.
ifeq ($(other_parser)$(has_llhttp),llhttp)
llhttp_include := /usr/share/include/llhttp
llhttp_archive := $(B)/llhttp-source/libllhttp.a
llhttp_paths := C_INCLUDE_PATH=$(llhttp_include) \
	LIBRARY_PATH=$(call quote,$(abspath $(dir $(llhttp_archive))))

$(llhttp_archive): $(patsubst %,/usr/share/llhttp/%.c,api http llhttp)
	@mkdir -p $(@D)
	$(call say,CC)cd $(@D) && $(CC) -w -fPIE $(INSTRUMENT) -I$(llhttp_include) -c $^ && \
	    $(AR) rcs $(@F) *.o
endif

# The other tree starts with links to the objects of this one.  The inner make is told to ignore
# that the flags differ, so it compiles only http_syntax.c and links the programs again.
run-check-parser: all $(http_programs) $(FAULTS) $(PRELOADS) $(llhttp_archive)
	@rm -rf $(other_tree) && mkdir $(other_tree) && cd $(B) && \
	    find lib cmd tests \( -name '*.[co]' -o -name '*.so' \) ! -name http_syntax.o \
	        -exec cp -l --parents -t $(other_parser) {} +
	@$(llhttp_paths) $(MAKE) --no-print-directory -s -o $(other_tree)/.flags run-check \
	    B=$(other_tree) HTTP_PARSER=$(other_parser) TEST=$(call quote,$(http_tests))
	@nm $(other_tree)/bin/raftd | grep -q ' $(other_parser)_execute' || { \
	    echo 'make: the tested programs do not use $(other_parser)' >&2; exit 1; }

.PHONY: check-parser run-check-parser
