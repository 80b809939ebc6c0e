# make db-soak: SQLite and LMDB on three hosts under faults. tests/databases/README.md has the variables.
EXTRA_DIST += tests/databases/README.md tests/databases/db_content.py tests/databases/db_engines.py \
	tests/databases/db_fleet.py tests/databases/db_records.py tests/databases/db_soak.py \
	tests/databases/db_worker.py

# Debian's python3-lmdb is installed for this interpreter only.
db-soak: INTERPRETER = /usr/bin/python3
.PHONY: db-soak
db-soak: MINUTES = 15
db-soak: $(if $(CONCORDFS),,all)
	@$(INTERPRETER) -B $(srcdir)/tests/databases/db_soak.py --state db-soak.state \
	  --program '$(or $(CONCORDFS),$(abs_top_builddir)/concordfs)' --minutes '$(MINUTES)' \
	  $(if $(SEED),--seed '$(SEED)') $(if $(PAUSE_MS),--pause-ms '$(PAUSE_MS)') \
	  $(if $(CONNECTIONS),--connections '$(CONNECTIONS)') \
	  $(if $(DATABASES),--databases $(DATABASES)) $(if $(FAULTS),--faults $(FAULTS))
