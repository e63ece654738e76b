# The recipe saga-deploy with its journal in PostgreSQL.
load_recipe saga-deploy
properties+=' server' saga_store=postgres
again='sagarun run "$name" --recover --trust-store --'
export SAGARUN_SECRET=the-same-secret-on-all-hosts-of-the-cell
