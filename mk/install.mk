# Installation, Debian packages and the archive of a release.

MAN := $(wildcard man/*.[1-8])
# The additional names in each page's NAME section, as LINK:PAGE.  In a tool with several pages,
# each verb has such a name.
MAN_LINKS = $(if $(MAN),$(shell awk '/^\.Sh / { names = $$2 == "NAME" ? 0 : -1 } \
	names >= 0 && $$1 == ".Nm" && names++ { n = split(FILENAME, part, /[.\/]/); \
	    print "man" part[n] "/" $$2 "." part[n] ":" part[n - 1] "." part[n] }' $(MAN)))
DATA := $(patsubst %/.,,$(wildcard share/*.* share/prometheus/* share/grafana/*))
# The pages keep their places relative to each other, so that their links work.  examples/fleet
# reads the cron file.
DOCS = $(wildcard README.md NEWS.md SECURITY.md CONTRIBUTING.md LICENSE share/cron/shoal) \
	$(foreach d,$(wildcard docs examples),$(shell find $d -type f ! -name '.*' ! -name '*~'))
# The sources are not installed, so a link to one of them becomes plain text.
source_dirs := lib|cmd|tests|scripts|mk|man|share|debian|completions
unlink_sources := s,\[([^]]*)\]\((\.\./)*(($(source_dirs))/[^)]*|Makefile)\),\1,g
# The systemd units are installed only under the prefixes that systemd searches.
SERVICES := $(if $(filter /usr /usr/local,$(PREFIX)),$(notdir \
	$(wildcard share/systemd/*.service)))
INSTALLED = $(TOOLS:%=bin/%) $(GUARDS:%=bin/%) $(HELPERS:%=libexec/shoal/%) \
	$(DATA:share/%=share/shoal/%) \
	$(DOCS:%=share/doc/shoal/%) \
	$(SERVICES:%=lib/systemd/system/%) \
	$(if $(SERVICES),lib/sysusers.d/shoal.conf libexec/shoal/unit) \
	$(foreach m,$(MAN),share/man/man$(subst .,,$(suffix $m))/$(notdir $m)) \
	$(foreach l,$(MAN_LINKS),share/man/$(firstword $(subst :, ,$l))) \
	$(patsubst %,share/bash-completion/completions/%,$(TOOLS) $(GUARDS)) \
	$(patsubst %,share/zsh/site-functions/_%,$(TOOLS) $(GUARDS)) \
	$(patsubst %,share/fish/vendor_completions.d/%.fish,$(TOOLS) $(GUARDS))
root = $(DESTDIR)$(PREFIX)

install: all	## install under $(DESTDIR)$(PREFIX), /usr/local by default
	@set -e; root=$(call quote,$(root)); \
	put() { \
	    mkdir -p -- "$$(dirname -- "$$root/$$3")" && \
	        install -m "$$1" -- "$$2" "$$root/$$3"; }; \
	for t in $(TOOLS); do put 755 $(B)/bin/$$t bin/$$t; done; \
	for t in $(GUARDS); do ln -sf ../libexec/shoal/guard "$$root/bin/$$t"; done; \
	for t in $(TOOLS) $(GUARDS); do \
	    put 644 $(B)/completions/bash/$$t share/bash-completion/completions/$$t; \
	    put 644 $(B)/completions/zsh/$$t share/zsh/site-functions/_$$t; \
	    put 644 $(B)/completions/fish/$$t share/fish/vendor_completions.d/$$t.fish; \
	done; \
	for t in $(HELPERS); do put 755 $(B)/libexec/$$t libexec/shoal/$$t; done; \
	for d in $(DATA); do put 644 $$d share/shoal/$${d#share/}; done; \
	for d in $(DOCS); do \
	    if [ -x $$d ]; then mode=755; else mode=644; fi; \
	    put $$mode $$d share/doc/shoal/$$d; \
	    [ $${d##*.} != md ] || sed -E '$(unlink_sources)' $$d >"$$root/share/doc/shoal/$$d"; \
	done; \
	$(if $(SERVICES),for u in $(SERVICES); do \
	    put 644 share/systemd/$$u lib/systemd/system/$$u; \
	    sed -i 's!@PREFIX@!$(PREFIX)!g' "$$root/lib/systemd/system/$$u"; \
	done; \
	put 644 share/systemd/sysusers.conf lib/sysusers.d/shoal.conf; \
	put 755 share/systemd/unit libexec/shoal/unit;) \
	for m in $(MAN); do put 644 $$m share/man/man$${m##*.}/$${m#man/}; done; \
	for l in $(MAN_LINKS); do ln -sf "$${l#*:}" "$$root/share/man/$${l%:*}"; done; \
	printf 'installed shoal %s under %s\n' $(VERSION) "$$root"; \
	$(if $(DESTDIR),,[ "$$(id -u)" -ne 0 ] || \
	    echo "to watch the cron jobs of all users, run: vigil setup";) \
	case $(if $(DESTDIR),'',":$$PATH:") in \
	'' | *":$$root/bin:"*) ;; \
	*) printf '%s/bin is not in your PATH\n' "$$root" ;; \
	esac

# The paths are relative to the directory that cd enters, so they contain no text from the caller.
# Directories that become empty are removed too, except the standard system directories.
uninstall:	## remove what install wrote, under the same $(DESTDIR)$(PREFIX)
	@root=$(call quote,$(root)); \
	[ -d "$$root/" ] || { printf 'there is no %s\n' "$$root"; exit 0; }; \
	CDPATH= cd -- "$$root/" || exit; \
	rm -f $(INSTALLED) || exit; \
	find share/doc/shoal -type d -empty -delete 2>/dev/null; \
	[ . -ef / ] || [ . -ef /usr ] || [ . -ef /usr/local ] || \
	    rmdir -p $(sort $(patsubst %/,%,$(dir $(INSTALLED)))) 2>/dev/null; \
	rmdir libexec/shoal share/shoal/prometheus share/shoal/grafana share/shoal 2>/dev/null; \
	printf 'removed shoal from %s\n' "$$root"

deb:	## build the Debian packages, in $(B)/deb
	@scripts/deps deb
	@$(call settings,B) scripts/deb

dist:	## write the archive of a release, from what git has committed
	@mkdir -p $(B)
	@git archive --prefix=shoal-$(VERSION)/ HEAD | gzip -9n >$(B)/shoal-$(VERSION).tar.gz
	@echo $(B)/shoal-$(VERSION).tar.gz

include mk/static.mk

.PHONY: install uninstall deb dist
