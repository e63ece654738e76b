# The static program with all tools and daemons, its archive, and its container image.

native_arch := $(patsubst x86_64,amd64,$(patsubst aarch64,arm64,$(shell uname -m)))
ARCH := $(native_arch)
machine := $(patsubst amd64,x86_64,$(patsubst arm64,aarch64,$(ARCH)))
is_cross := $(filter-out $(native_arch),$(ARCH))
triple := $(machine)-linux-gnu
cross := $(if $(is_cross),$(triple)-)
STATIC := build-static$(if $(is_cross),-$(ARCH))
static_libs := build/libraries-$(ARCH)

# The native program is linked from the objects of the normal build.
static:	## one static program and its archive, in build-static and build/dist; ARCH=arm64
	@scripts/deps $(if $(is_cross),static-$(ARCH),static)
	@$(MAKE) --no-print-directory $(static_libs)/lib/libcurl.a
	+@$(build_briefly) run-static $(if $(is_cross),B=build-$(ARCH) \
	    CC='clang-22 --target=$(triple)' AR=$(cross)ar \
	    CPPFLAGS='-isystem $(static_libs)/include' \
	    LIBPQ_INCLUDE=$(static_libs)/include)
	@scripts/archive $(STATIC) $(ARCH) $(static_libs) build/dist

$(static_libs)/lib/libcurl.a: scripts/static-libraries
	@scripts/static-libraries $(ARCH) $(triple) $(static_libs)

# Each program becomes one object whose only global symbol is main_NAME.
main_of = main_$(subst -,_,$1)
define static_part_rule
$(B)/static/$1.o: $(call obj,$2) $(call page_obj,$1) $(B)/.files
	@mkdir -p $$(@D)
	$$(call say,LD)$(cross)ld -r -o $$@ $$(filter %.o,$$^) && \
	    $(cross)objcopy --redefine-sym main=$(call main_of,$1) -G $(call main_of,$1) $$@
endef
$(foreach t,$(TOOLS),$(eval $(call static_part_rule,$t,$(call tool_srcs,$t))))
$(foreach h,$(HELPERS),$(eval $(call static_part_rule,$h,$(call helper_srcs,$h))))
$(B)/static/vigil.o: $(B)/cmd/vigil/shipped_cron.o

$(B)/static/programs.c: $(B)/.files
	@mkdir -p $(@D)
	$(call say,GEN){ echo '#include "programs.h"'; \
	    printf 'int %s(int, char **);\n' $(foreach p,$(TOOLS) $(HELPERS),$(call main_of,$p)); \
	    echo 'const struct static_program static_programs[] = {'; \
	    printf '{"%s", %s},\n' $(foreach p,$(TOOLS) $(HELPERS),$p $(call main_of,$p)) \
	        $(GUARDS:%=% main_guard); \
	    echo '{0}};'; } >$@

$(B)/static/programs.o: $(B)/static/programs.c cmd/static/programs.h $(B)/.flags
	$(call say,CC)$(CC) $(CFLAGS) -Icmd/static -c -o $@ $<

static_wrapped := dlopen dlsym X509_get_default_cert_dir X509_get_default_cert_file
static_archives := curl pq pgcommon_shlib pgport_shlib ssl crypto sqlite3 uv hiredis \
	$(if $(has_llhttp),llhttp) sodium z zstd
# glibc makes the linker warn about each use of its name services, which dispatch.c configures.
# A position-independent program would relocate the tables of all libraries at each start, which
# makes a wrapper a quarter slower.
# Debian's gcc links the program, so that libgcc also comes from a package with a recorded licence.
$(STATIC)/bin/shoal: $(B)/static/programs.o $(call obj,$(STATIC_SRCS)) \
	$(patsubst %,$(B)/static/%.o,$(TOOLS) $(HELPERS)) $(LIB) $(static_libs)/lib/libcurl.a
	@rm -rf $(STATIC) && mkdir -p $(STATIC)/bin $(STATIC)/libexec
	$(call say,LD)$(triple)-gcc $(filter-out -pie,$(LDFLAGS)) -static -no-pie \
	    -s -Wl,--gc-sections $(static_wrapped:%=-Wl,--wrap=%) -o $@ $(filter %.o,$^) \
	    $(LIB) $(static_archives:%=$(static_libs)/lib/lib%.a) -lm \
	    2>$(B)/static/link.log || { cat $(B)/static/link.log >&2; exit 1; }
	@for name in $(filter-out shoal,$(TOOLS)) $(GUARDS); do ln -s shoal $(@D)/$$name; done
	@for name in $(HELPERS); do ln -s ../bin/shoal $(STATIC)/libexec/$$name; done

run-static: $(STATIC)/bin/shoal
	@:

# The tests run in a copy of the build tree whose programs are links to the static program.
check-static: static	## the quick bats tests with the static program
	+@$(build_briefly) check-programs SUITE=quick
	@rm -rf $(B)/static/tree && mkdir $(B)/static/tree && cp -a $(STATIC)/. $(B)/static/tree
	@for dir in cmd lib tests completions jq; do ln -s ../../$$dir $(B)/static/tree; done
	@B=$(B)/static/tree SUITE=quick TEST='\.bats$$' MAY_FAIL=tests/packages/STATIC_MAY_FAIL \
	    scripts/with-build tests/run

.PHONY: static run-static check-static
