# The recipe saga-restore with its journal in PostgreSQL.
load_recipe saga-restore
properties+=' server' saga_store=postgres
