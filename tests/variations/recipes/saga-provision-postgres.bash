# The recipe saga-provision with its journal in PostgreSQL.
load_recipe saga-provision
properties+=' server' saga_store=postgres
