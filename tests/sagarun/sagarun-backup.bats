# shoal backup and restore preserve the files that sagas store outside their journals.
# shellcheck disable=SC2016 # scripts for the host

load ../shoal/lib/backup

setup() { full_host_setup; }
teardown() { host_teardown; }

# The script is interrupted after its step, unless the saga "pending" exists.
job='export SAGARUN_SECRET=0123456789abcdef0123456789abcdef
	sagarun run site -i one -- sh -c "sagarun step long -- seq 200000 | cksum
	sagarun status pending >/dev/null 2>&1 || kill \$\$"'

# use_sagas: runs a script and a consumer.  The consumer fails after its saga has run, so its cursor
# stays before the event of that saga.
use_sagas() {
	run -4 on root "$job" </dev/null
	run -7 on root 'echo "{\"saga\":\"s\",\"steps\":[{\"id\":\"a\",\"run\":\"true\"}]}" >s.json
		echo 1 | evlog append -q order -t Placed
		evlog consume c order -- sh -c "sagarun run s.json -i pending; exit 7"'
}

check_restored_sagas() {
	run -0 --separate-stderr on root "$job" </dev/null
	[ "$output" = "$(seq 200000 | cksum)" ]
	run -0 on root 'sagarun gc --older 0; sagarun list'
	[[ $output == pending* && $output != *one* ]]
}

@test "shoal restore recovers long step outputs and the links from sagas to consumed events" {
	use_sagas
	made=$(on root 'shoal backup /srv/backup')
	lose_host
	on root "shoal restore $made"
	check_restored_sagas
}

@test "in a shared store, saga outputs and events are restored from a backup with --keys" {
	on root 'mkdir -p /var/lib/shoal; evlog init --shared /var/lib/shoal/sagarun
		chgrp -R shop /var/lib/shoal/sagarun'
	use_sagas
	on root 'ls /var/lib/shoal/sagarun-keys/*/one:long.output'
	made=$(on root 'shoal backup --keys /srv/backup')
	lose_host
	on root "shoal restore $made"
	check_restored_sagas
}

@test "a backup has neither the values of saved variables nor the files of undos" {
	for init in : 'rm -r /var/lib/shoal/sagarun; evlog init --shared /var/lib/shoal/sagarun
	    chgrp -R shop /var/lib/shoal/sagarun'; do
		on root "$init"
		run -137 on root 'sagarun run site -i one -- sh -c "export PASSWORD=hunter2
			env >\$SAGA_UNDO_DIR/saved; sagarun on-rollback true; kill -9 \$PPID"'
		[ "$(on root 'grep -rl hunter2 /var/lib/shoal | wc -l')" = 1 ]
		on root 'shoal backup --keys /srv/backup'
		run -1 on root 'grep -r hunter2 /srv/backup'
		on root 'rm -r /srv/backup/*'
	done
}
