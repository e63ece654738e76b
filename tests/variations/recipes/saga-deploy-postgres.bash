# The recipe saga-deploy with its journal in PostgreSQL.
load_recipe saga-deploy
properties+=' server' saga_store=postgres
again='sagarun run "$name" --recover --trust-store --'
