# Generated programs on a local disk and on mounts: see tests/differ/README.md.
EXTRA_DIST += tests/differ/README.md tests/differ/run tests/differ/__init__.py tests/differ/__main__.py \
	tests/differ/compare.py tests/differ/content.py tests/differ/controller.py tests/differ/generate.py \
	tests/differ/locks.py tests/differ/model.py tests/differ/mounts.py tests/differ/program.py \
	tests/differ/progress.py tests/differ/shrink.py tests/differ/state.py tests/differ/worker.py \
	tests/differ/command.py tests/differ/processes.py tests/differ/check.sh tests/differ/programs \
	tests/differ/rights.py tests/differ/yama.c
TESTS += tests/differ/check.sh

# PROGRAMS is also automake's list of programs. So only a number in it is a count, and "all" cannot be used here.
.PHONY: fs-differ fs-writers
fs-differ fs-writers:
	@test -n '$(CONCORDFS)' || { $(MAKE) $(AM_MAKEFLAGS) config.h $(BUILT_SOURCES) && $(MAKE) $(AM_MAKEFLAGS) concordfs; }
	@set --; case '$(PROGRAMS)' in [0-9]*) set -- --programs '$(PROGRAMS)';; esac; \
	  test -z '$(SEED)' || set -- "$$@" --seed '$(SEED)'; \
	  test -z '$(RIGHTS)' || set -- "$$@" --rights '$(RIGHTS)'; \
	  target=$@; CONCORDFS='$(CONCORDFS)' $(srcdir)/tests/$${target#fs-}/run "$$@"
