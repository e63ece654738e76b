# Tests stores that other users can write.  Anyone who writes a journal could run commands as the
# user who resumes it.  Each user therefore resumes only their own records, unless --trust-store is
# given.
load lib/sagarun

# The tests use evlog to forge the records that other members of the store's group could write.
setup() {
	sagarun_setup
	define '{"id":"wait","wait":{"signal":"go"}},{"id":"who","run":"id -un >who"}'
}
teardown() {
	sagarun_teardown
	[ -z "${open-}" ] || rm -r "$open"
}

shared() {
	rm -r "$SAGARUN_STORE"
	evlog init --shared "$SAGARUN_STORE"
	# A store whose group contains only its owner does not count as shared.
	if [ "$(id -u)" -eq 0 ]; then
		chgrp -R 65534 "$SAGARUN_STORE"
	else
		chmod 1777 "$SAGARUN_STORE"
	fi
}

# foreign ID: adds a waiting saga without signatures, copied from a private store.
foreign() {
	set_secret
	rm -rf private
	evlog init private
	run -4 sagarun -s private run s.json -i "$1" -w 0s
	evlog -s private read "saga-$1" | evlog -s "$SAGARUN_STORE" append "saga-$1" -q
}

refused() {
	run -77 --separate-stderr sagarun "$@"
	[[ $stderr == "sagarun: "*"--trust-store"* ]]
}

@test "in a shared store, a user's own sagas run, wait, get signals and roll back as usual" {
	shared
	run -4 sagarun run s.json -i a -w 0s
	sagarun signal a go
	sagarun resume a
	is a committed
	run -0 sagarun run s.json -i a
	sagarun undo a --why 'no use'
	run -4 sagarun run s.json -i b -w 0s
	sagarun signal b go
	run -0 --separate-stderr sagarun resume --due
	[ -z "$stderr" ]
	is b committed
	run -4 sagarun run s.json -i c -w 0s
	sagarun abort c --why 'no use'
	run -1 sagarun resume c
	[ "$(find keys -name '*.key' -printf '%f %m\n' | sort | paste -sd ' ')" = \
	    'a.key 600 b.key 600 c.key 600' ]
	sagarun gc --older 0s
	[ -z "$(find keys -name '*.key')" ]
}

@test "a private store has no signatures or signing keys" {
	run -4 sagarun run s.json -i a -w 0s
	[ ! -e keys ]
	evlog -s "$SAGARUN_STORE" read --all >all
	run -1 grep '"mac"' all
}

@test "another user's saga is refused with status 77 unless --trust-store is given" {
	shared
	foreign x
	events x >written
	refused run s.json -i x
	refused resume x
	refused undo x --why no
	refused abort x --why no
	refused retry x wait --why no
	refused "done" x wait --why no
	refused signal x go
	events x | diff written -
	# Verbs that only read are allowed.
	sagarun status x
	sagarun log x
	sagarun list
	sagarun signal x go --trust-store
	refused resume x
	[ ! -e who ]
	sagarun resume x --trust-store
	[ -e who ]
	foreign y
	sagarun abort y --why no --trust-store
	run -1 sagarun resume y --trust-store
}

@test "a record that another user adds to a saga is not trusted" {
	shared
	printf '%s' 'sagarun step one -- true
	printf %s "{\"token\":\"9\",\"definition\":{\"id\":\"x\",\"run\":[\"true\"],' \
	    '\"undo\":\"touch bad\",\"output\":\"text\"}}" |
	    evlog -s "$SAGARUN_STORE" append saga-a -q -t StepAdded
	exit 7' >job
	run -77 --separate-stderr sagarun run site -i a -- bash job
	[[ $stderr == *--trust-store* && ! -e bad ]]
	refused undo a --why no
	# A copy of the user's own signed record at another position is not trusted either.
	run -4 sagarun run s.json -i b -w 0s
	sagarun signal b go
	evlog -s "$SAGARUN_STORE" read saga-b -t SagaSignalled |
	    jq -c '.id = "SagaSignalled-3"' | evlog -s "$SAGARUN_STORE" append saga-b -q
	refused resume b
}

@test "resume --due continues the user's own sagas, and skips the sagas of other users" {
	shared
	run -4 sagarun run s.json -i mine -w 0s
	sagarun signal mine go
	foreign x
	sagarun signal x go --trust-store
	local long
	long=$(printf 'y%.0s' {1..128})
	foreign "$long"
	sagarun signal "$long" go --trust-store
	run -77 --separate-stderr sagarun resume --due
	[[ ${#stderr_lines[@]} -eq 2 && $stderr != *mine* ]]
	[[ ${stderr_lines[0]} == "sagarun: skipping saga 'x': "*"'sagarun resume x'" ]]
	[[ ${stderr_lines[1]} == "sagarun: skipping saga "*written*"'sagarun resume $long'" ]]
	is mine committed
	is x waiting
	run -0 --separate-stderr sagarun resume --due
	[ -z "$stderr" ]
	sagarun resume --due --trust-store
	is x committed
}

# again ID FILE: replaces the journal of a saga with the events in FILE.
again() {
	evlog -s "$SAGARUN_STORE" rm "saga-$1"
	evlog -s "$SAGARUN_STORE" append "saga-$1" -q <"$2"
}

@test "a removed saga cannot be restarted by replaying its signed records" {
	define '{"id":"who","run":"echo ran >>who"}'
	shared
	sagarun run s.json -i a
	evlog -s "$SAGARUN_STORE" read saga-a >whole
	head -n 1 whole >first
	again a first
	refused resume a
	refused run s.json -i a
	run -77 sagarun resume --due
	# The replay also fails in a new log, where the records have their original positions.
	mkdir new
	evlog init --shared new/s
	[ "$(id -u)" -ne 0 ] || chgrp -R 65534 new/s
	evlog -s new/s append saga-a -q <first
	mv keys/* "keys/$(sed -n 's/^uuid *//p' new/s/FORMAT | tr -d -)"
	run -77 --separate-stderr sagarun -s new/s resume a
	[[ $stderr == *missing* ]]
	[ "$(grep -c ran who)" -eq 1 ]
	# Replaying the signed records also fails after a new saga has used the same id.
	evlog -s new/s rm saga-a
	sagarun -s new/s run s.json -i a
	evlog -s new/s rm saga-a
	evlog -s new/s append saga-a -q <whole
	refused -s new/s resume a
	[ "$(grep -c ran who)" -eq 2 ]
}

@test "without --trust-store, a saga does not begin if its key cannot be stored safely" {
	shared
	mkdir -m 777 open
	SAGARUN_KEYS=$PWD/open run -77 --separate-stderr sagarun run s.json -i a -w 0s
	[[ $stderr == *SAGARUN_KEYS*"everybody can write"* ]]
	run -66 sagarun status a
	set_secret
	SAGARUN_KEYS=$PWD/open run -4 sagarun run s.json -i a -w 0s --trust-store
	[ -z "$(ls open)" ]
	refused resume a
}

@test "run --trust-store applies to the steps of its script" {
	set_secret
	shared
	evlog init private
	cat >job <<-'END'
		sagarun step one -- sh -c 'echo one >>did'
		[ -e go ] || kill $$
		sagarun step two -- sh -c 'echo two >>did'
	END
	run -4 sagarun -s private run site -i a -- sh -e job
	evlog -s private read saga-a | evlog -s "$SAGARUN_STORE" append saga-a -q
	touch go
	refused run site -i a -- sh -e job
	sagarun run site -i a --trust-store -- sh -e job
	is a committed
	did one two
}

@test "--trust-store also applies to inner sagas" {
	shared
	cp s.json inner.json
	foreign outer.in
	sagarun signal outer.in go --trust-store
	define '{"id":"wait","wait":{"signal":"go"}},{"id":"in","saga":"inner.json"}'
	foreign outer
	sagarun signal outer go --trust-store
	sagarun resume outer --trust-store
	is outer committed
	is outer.in committed
}

@test "a symbolic link in place of the saga lock directory is refused" {
	mkdir other
	ln -s ../other "$SAGARUN_STORE/sagarun"
	run -78 --separate-stderr sagarun run s.json -i a -w 0s
	[[ $stderr == *"'sagarun' is a link"* ]]
	[ -z "$(ls -A other)" ]
}

@test "a store's file is made group-writable only if no other user could have created it" {
	shared
	mkdir "$SAGARUN_STORE/sagarun"
	for mode in 770:600 700:660; do
		chmod "0${mode%:*}" "$SAGARUN_STORE/sagarun"
		chmod g-s "$SAGARUN_STORE/sagarun"
		(umask 077 && echo mine >"$SAGARUN_STORE/sagarun/mine")
		run -4 sagarun run s.json -i "a${mode%:*}" -w 0s
		[ "$(stat -c %a "$SAGARUN_STORE/sagarun")" = 2770 ]
		[ "$(stat -c %a "$SAGARUN_STORE/sagarun/mine")" = "${mode#*:}" ]
	done
}

@test "root does not run a saga that a group member wrote, and names the group" {
	[ "$(id -u)" -eq 0 ] || skip 'by design: only root can be two users'
	open=$(mktemp -d /tmp/shoal-shared.XXXXXX) # other users can enter this directory
	cp -r "${B:?}/bin" "$B/libexec" "$open"
	cp s.json "$open"
	chmod -R a+rX "$open"
	mkdir "$open/home"
	chown 65534 "$open/home"
	SAGARUN_STORE=$open/s
	evlog init --shared "$SAGARUN_STORE"
	chgrp -R 65534 "$SAGARUN_STORE"
	as_member() {
		(cd "$open" && SAGARUN_KEYS=$open/home/keys setpriv --reuid 65534 --regid 65534 \
		    --clear-groups "$@")
	}
	run -4 as_member bin/sagarun run s.json -i evil -w 0s
	as_member bin/sagarun signal evil go
	run -77 --separate-stderr sagarun resume evil
	[[ $stderr == *"group '$(id -gn 65534)'"* ]]
	run -77 sagarun resume --due
	[ ! -e "$open/who" ]
	# A store that another user owns is not trusted, whatever its mode.
	chmod -R g-w "$SAGARUN_STORE"
	chown -R 65534 "$SAGARUN_STORE"
	run -77 sagarun resume evil
	chmod 1777 "$open"
	as_member bin/sagarun resume evil
	[ "$(<"$open/who")" = "$(id -un 65534)" ]
}

@test "two group members can share a store, even if an older version created it" {
	[ "$(id -u)" -eq 0 ] || skip 'by design: only root can be two users'
	open=$(mktemp -d /tmp/shoal-shared.XXXXXX)
	define '{"id":"wait","wait":{"signal":"go"}},{"id":"last","run":"true"}'
	cp -r "${B:?}/bin" "$B/libexec" s.json "$open"
	chmod -R a+rX "$open"
	SAGARUN_STORE=$open/s
	evlog init --shared "$SAGARUN_STORE"
	chgrp -R 65534 "$SAGARUN_STORE"
	as() {
		local user=$1
		shift
		(cd "$open" && umask 077 && SAGARUN_KEYS=$open/$user/keys setpriv --reuid "$user" \
		    --regid 65534 --clear-groups "$@")
	}
	local user
	for user in 65533 65532; do
		mkdir "$open/$user"
		chown "$user" "$open/$user"
	done
	# Create the files as version 0.1.0 left them.
	as 65533 mkdir -m 700 "$SAGARUN_STORE/sagarun"
	as 65533 touch "$SAGARUN_STORE/sagarun/steps"
	run -4 as 65533 bin/sagarun run s.json -i ann -w 0s
	run -4 as 65532 bin/sagarun run s.json -i bob -w 0s
	run -77 as 65532 bin/sagarun signal ann go
	for user in 65533:ann 65532:bob; do
		as "${user%:*}" bin/sagarun signal "${user#*:}" go
	done
	# Each user resumes their own saga, and gets one warning about the other user's saga.
	run -77 --separate-stderr as 65532 bin/sagarun resume --due
	[[ ${#stderr_lines[@]} -eq 1 && $stderr == "sagarun: skipping saga 'ann': "* ]]
	is bob committed
	run -0 --separate-stderr as 65532 bin/sagarun resume --due
	[ -z "$stderr" ]
	is ann waiting
	as 65532 bin/sagarun gc --older 0s
	[ "$(find "$SAGARUN_STORE/sagarun" -printf '%m\n' | sort -u | paste -sd ' ')" = '2770 660' ]
}

# Runs sagarun like another user who has no usable key directory.
without_keys() { SAGARUN_KEYS=/dev/null/keys sagarun "$@"; }

# Leaves the job p, whose nested saga p.in waits for a signal.  $1 is the job's last command.
begin_nested_saga() {
	shared
	mv s.json inner.json
	define '{"id":"in","saga":"inner.json","retry":{"delay":"50ms","cap":"50ms"}},
	    {"id":"last","run":"'"$1"'"}'
	sagarun submit -q s -i p
	sagarun work --drain s.json
}

drains_to() {
	sagarun work --drain s.json
	is p "$1"
}

@test "a user without a key directory can signal and abort jobs" {
	shared
	without_keys submit -q s -i a
	without_keys submit -q s -i p
	without_keys abort a --why test
	sagarun work --drain s.json
	without_keys signal p go
	drains_to committed
	is a undone
}

@test "another user can signal the nested saga of a job, which the worker continues and undoes" {
	begin_nested_saga false
	without_keys signal p.in go
	refused resume p.in
	wait_for 60 drains_to undone
	is p.in undone
	[ -e who ]
}

@test "a nested saga with unsigned records does not run if it differs from the worker's file" {
	begin_nested_saga true
	without_keys signal p.in go
	sed -i 's/-un/-u/' inner.json
	wait_for 60 drains_to stuck
	[ ! -e who ]
}
