# Generated programs that do not lock: see tests/writers/README.md. The rule for the target
# fs-writers is in differ.mk.
TESTS += tests/writers/check.sh
EXTRA_DIST += tests/writers/README.md tests/writers/run tests/writers/check.sh \
	tests/writers/__init__.py tests/writers/__main__.py tests/writers/compare.py \
	tests/writers/difference.py tests/writers/edits.py tests/writers/generate.py \
	tests/writers/launch.py tests/writers/process.py tests/writers/program.py \
	tests/writers/races.py tests/writers/readers.py tests/writers/rewrites.py \
	tests/writers/rules.py tests/writers/shell.py tests/writers/shrink.py tests/writers/subject.py \
	tests/writers/console.py tests/writers/orphans.py tests/writers/session.py tests/writers/programs \
	tests/writers/reference.py tests/writers/sight.py tests/writers/store.py
