# Setting up (run, check), and the checks on the house itself.
EXTRA_DIST += contrib/README.md contrib/arrows contrib/check contrib/conditions.py contrib/cover contrib/fleet contrib/format contrib/lib.sh \
	contrib/lint contrib/mutate contrib/mutate.equivalent contrib/run contrib/tidy contrib/unused contrib/variant

# Suppressions are read by programs built with --enable-tsan alone.
EXTRA_DIST += contrib/tsan.supp
AM_TESTS_ENVIRONMENT += \
	TSAN_OPTIONS="suppressions=$(abs_top_srcdir)/contrib/tsan.supp $$TSAN_OPTIONS"; \
	export TSAN_OPTIONS;

.PHONY: tidy lint lint-build lint-flags format check-asan check-ubsan check-tsan cover fuzz
tidy:
	@$(SHELL) $(srcdir)/contrib/tidy $(srcdir)
	@$(SHELL) $(srcdir)/contrib/arrows .
format:
	@$(SHELL) $(srcdir)/contrib/format

# lint-build and lint-flags are for contrib/lint, in the folder where it builds: every program there
# is, and the flags that suit any C file. The several hundred tests are not linked: "make check" does that.
# So they need no sanitizer, except for the simulators, which CI runs there.
lint:
	@$(SHELL) $(srcdir)/contrib/lint lint
lint-build: all
	@$(MAKE) $(EXTRA_PROGRAMS) tests/sim/simulate tests/sim/mirror/simulate
	@$(MAKE) CCLD=: SAN_CFLAGS= check-programs
lint-flags:
	@echo $(DEFS) $(DEFAULT_INCLUDES) $(AM_CPPFLAGS) $(CPPFLAGS) -std=c11 \
	  $(FUSE_CFLAGS) $(UV_CFLAGS) $(PROTOBUF_C_CFLAGS) $(CMOCKA_CFLAGS)

# Each builds in a folder of its own beside this build.
check-asan:
	+@$(SHELL) $(srcdir)/contrib/variant asan --enable-asan --enable-debug CC='$(CC)' -- check
check-ubsan:
	+@$(SHELL) $(srcdir)/contrib/variant ubsan --enable-ubsan --enable-debug CC='$(CC)' -- check
check-tsan:
	+@$(SHELL) $(srcdir)/contrib/variant tsan --enable-tsan CC='$(CC)' -- check
# Without optimisation, which merges branches; of this run alone, not of an earlier one too.
COVER_CFLAGS = -g -O0
cover:
	@test ! -d cover || find cover -name '*.gcda' -delete
	@$(SHELL) $(srcdir)/contrib/variant cover --enable-coverage CFLAGS='$(COVER_CFLAGS)' \
	  CC='$(CC)' -- -i check
	@$(srcdir)/contrib/cover cover $(FOLDER)

# make mutate [COUNT=200] [SEED=1] [ONLY=wal] [RETRY=yes]: small mistakes in conditions that no test
# notices. Goes on where it was stopped; a fresh start is after "rm -r mutate".
COUNT = 200
.PHONY: mutate
mutate:
	@$(MKDIR_P) mutate
	@$(MAKE) -s distdir distdir=mutate/dist >/dev/null
	@$(isolated) --network $(srcdir)/contrib/mutate --count $(COUNT) --seed $(or $(SEED),1) --only '$(ONLY)' \
	  $(if $(RETRY),--retry) mutate/dist mutate

# make fuzz TARGET=record [FUZZ_SECONDS=60]
FUZZ_SECONDS = 60
FUZZ_CC = clang
fuzz:
	@test -f '$(srcdir)/tests/fuzz/fuzz_$(TARGET).c' || \
	{ echo 'usage: make fuzz TARGET=NAME; NAME is one of:'; \
	  ls $(srcdir)/tests/fuzz | sed -n 's/^fuzz_\(.*\)\.c$$/  \1/p'; exit 1; }
	@$(SHELL) $(srcdir)/contrib/variant fuzz --enable-fuzz --enable-asan --enable-ubsan \
	  CC='$(FUZZ_CC)' -- $(BUILT_SOURCES) tests/fuzz/fuzz_$(TARGET)
	@mkdir -p fuzz/corpus/$(TARGET)
	fuzz/tests/fuzz/fuzz_$(TARGET) -max_total_time=$(FUZZ_SECONDS) -max_len=65536 \
	  -artifact_prefix=fuzz/ fuzz/corpus/$(TARGET) \
	  `ls -d $(srcdir)/tests/fuzz/corpus/$(TARGET) 2>/dev/null`

clean-local:
	rm -rf asan ubsan tsan lint cover cover-raft mutants mutate fuzz portable variant-source release-build release-check

EXTRA_DIST += contrib/doc contrib/install-guides
install-data-local:
	$(srcdir)/contrib/install-guides '$(DESTDIR)$(docdir)'
uninstall-local:
	$(srcdir)/contrib/install-guides --remove '$(DESTDIR)$(docdir)'

# The scripts that the guides call. contrib/debian/stage copies the same folder.
dist_bin_SCRIPTS = contrib/scripts/concordfs-copy-snapshot contrib/scripts/concordfs-reload-nginx \
	contrib/scripts/concordfs-restic-snapshot contrib/scripts/concordfs-rsync-snapshot

completiondir = $(datarootdir)/bash-completion/completions
dist_completion_DATA = contrib/completion/concordfs
zshcompletiondir = $(datarootdir)/zsh/site-functions
dist_zshcompletion_DATA = contrib/completion/_concordfs
fishcompletiondir = $(datarootdir)/fish/vendor_completions.d
dist_fishcompletion_DATA = contrib/completion/concordfs.fish

EXTRA_DIST += contrib/debian
.PHONY: deb
deb: all
	@$(srcdir)/contrib/debian/build $(VERSION)

# Alert rules.
dist_pkgdata_DATA = contrib/monitoring/alerts.yml
EXTRA_DIST += contrib/monitoring/alerts_test.yml

# make alerts-check [PROMTOOL=/path/to/promtool]. "make check" skips this test without promtool; contrib/check gets it.
.PHONY: alerts-check
alerts-check:
	@$(SHELL) $(srcdir)/contrib/monitoring/test_alerts.sh
