# Create the directory and the database of a customer.  The data of the customer Acme must stay.
# All cells share a server, so the name of a database ends with the cell's role.
page=docs/sagarun/README.md quote='sagarun on-rollback rm -rf "$1"'
properties='job input saga undo exclusive server' keeps=distinct
tool='sagarun run "$name" --'
again='sagarun run "$name" --recover --'
job='set -eu
mkdir "customers/$1"
sagarun on-rollback rm -rf "customers/$1"
createdb -- "$1@$PGUSER"
sagarun on-rollback dropdb --if-exists -- "$1@$PGUSER"
psql -v ON_ERROR_STOP=1 -d "$1@$PGUSER" <schema.sql
work "$1"'
prepare() {
	use_postgres
	mkdir -p customers/Acme
	echo 'create table orders (id bigint)' >schema.sql
}
effect() {
	local directories
	directories=$(find customers -mindepth 1 ! -name Acme -printf '%f\n' | sort)
	check 'Acme is deleted' test -d customers/Acme
	check 'the databases do not match the directories' \
	    test "$(list_databases | sed 's/@.*//' | sort)" = "$directories"
	[ -n "$directories" ] || return 0
	echo "$directories"
	check 'the work is missing' test "$(sort -u results)" = "$directories"
}
