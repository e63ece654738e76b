# Kills each writing verb of sagarun at each system call; see tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed

setup() {
	killed_setup
	helpers=(store defined did_once is sound stuck script ends_well)
	may_stay+='|^busy|^sagas/sagarun/.*\.waits$' # created when a runner has had to wait
	# These names depend on how much was written before each compaction.
	may_stay+='|^sagas/log/[0-9a-f]+\.evl$|^sagas/index/(heads|ids|offsets)\.[0-9a-f-]+$'
}
teardown() { killed_teardown; }

# Creates the store and the script of the steps.  A step writes WORD to the file did, and its undo
# writes -WORD. The script exits slowly on TERM, and detects overlapping attempts of a step.
store() {
	evlog init "$SAGARUN_STORE" --segment-size 64K
	cat >work <<-'END'
	exec 9>>"busy.${1#-}"
	flock -n 9 || echo "two at once: $1" >>wrong
	trap 'read -rt 0.05 <>ends; exit 1' TERM
	echo "$1" >>did
	END
	mkfifo ends
}

# defined [KEYS]: writes s.json with the steps a, b and c.  KEYS are added to the step b.
defined() {
	local step
	for step in a b c; do
		printf '{"id":"%s","run":["bash","work","%s"],"undo":["bash","work","-%s"]' \
		    $step $step $step
		[ "$step" != b ] || printf %s "${1+,$1}"
		[ "$step" = c ] && printf '}' || printf '},'
	done | sed 's/.*/{"saga":"s","retry":{"delay":0},"steps":[&]}/' >s.json
}

# did_once WORD...: the steps have written these words in this order.  Repeats are allowed only if a
# process other than sagarun was killed, because the outcome of a command may then be unknown.
did_once() {
	[ ! -e wrong ]
	if [[ $(cat ../calls) == *killed*" sagarun" && -z $KILL_MODE ]]; then
		[ "$(paste -sd ' ' did)" = "$*" ]
	else
		[ "$(uniq did | paste -sd ' ')" = "$*" ]
	fi
}
is() { [ "$(sagarun status "$1" | sed -n '1s/.*: //p')" = "$2" ]; }
# Checks that the store is intact, and that its sagas can still be listed and resumed.
sound() {
	sagarun list >/dev/null
	sagarun resume --due
	evlog -s "$SAGARUN_STORE" verify --deep
}

@test "sagarun run: a retry after a kill runs the steps in order and commits the saga" {
	world() { store; defined; }
	victim() { sagarun run s.json -i one; }
	promise() {
		victim
		did_once a b c
		is one committed
		sound
	}
	killed_at_each_call
}

@test "sagarun run: a retry after a kill completes all parallel steps and commits the saga" {
	world() {
		store
		defined
		sed -i 's/"undo"/"needs":[],&/g' s.json
	}
	victim() { sagarun run s.json -i one; }
	promise() {
		victim
		[ ! -e wrong ]
		[ "$(sort -u did | paste -sd ' ')" = "a b c" ]
		is one committed
		sound
	}
	killed_at_each_call
}

@test "sagarun run: a retry after a kill rolls back a failing saga in reverse order" {
	world() {
		store
		defined
		sed -i 's/"run":\["bash","work","c"\]/"run":"exit 1"/' s.json
	}
	victim() { sagarun run s.json -i one; }
	promise() {
		if victim; then false; else [ $? -eq 1 ]; fi
		# A step whose outcome is unknown is undone too.
		did_once a b -b -a || did_once a b -c -b -a
		is one undone
		sound
	}
	killed_at_each_call
}

@test "sagarun run: after a kill, a repeated HTTP request has the same body and idempotency key" {
	echo 200 >script
	"$B/tests/programs/answers" port script asked 2>served 3>&- &
	servers+=($!)
	wait_for 60 test -s port
	export URL
	URL=http://127.0.0.1:$(<port)
	world() {
		store
		cat >s.json <<-'END'
		{"saga":"s","retry":{"delay":0},"steps":[{"id":"a","http":
		{"url":"${env.URL}/${env.key}","json":{"n":7}},"undo":"echo undone >>wrong"}]}
		END
	}
	victim() { sagarun run s.json -i one; }
	promise() {
		victim
		is one committed
		[ ! -e wrong ]
		# All repeats of the request are identical, including the idempotency key.
		[ "$(grep "/$key " ../asked | sort -u)" = "POST /$key one:a {\"n\":7}" ]
		sound
	}
	killed_at_each_call
}

@test "sagarun resume: a retry after a kill completes a saga that has received its signal" {
	world() {
		store
		defined '"wait":{"signal":"go"}'
		sed -i 's/"run":\["bash","work","b"\],"undo":\["bash","work","-b"\],//' s.json
		sagarun run s.json -i one -w 0 || [ $? -eq 4 ]
		sagarun signal one go
	}
	victim() { sagarun resume --due; }
	promise() {
		victim
		sagarun resume one
		did_once a c
		is one committed
		sound
	}
	killed_at_each_call
}

@test "sagarun signal: a retry after a kill delivers the signal, so the waiting saga can commit" {
	world() {
		store
		defined '"wait":{"signal":"go"}'
		sed -i 's/"run":\["bash","work","b"\],"undo":\["bash","work","-b"\],//' s.json
		sagarun run s.json -i one -w 0 || [ $? -eq 4 ]
	}
	victim() { sagarun signal one go; }
	promise() {
		if victim; then :; else [ $? -eq 66 ]; fi
		sagarun resume one
		did_once a c
		is one committed
		sound
	}
	killed_at_each_call
}

@test "sagarun undo: a retry after a kill undoes all steps of a committed saga in reverse order" {
	world() {
		store
		defined
		sagarun run s.json -i one
	}
	victim() { sagarun undo one --why "it was wrong"; }
	promise() {
		victim
		did_once a b c -c -b -a
		is one undone
		sound
	}
	killed_at_each_call
}

@test "sagarun abort: after a kill and a retry, a saga that waits for a signal is rolled back" {
	world() {
		store
		defined '"wait":{"signal":"go"}'
		sed -i 's/"run":\["bash","work","b"\],"undo":\["bash","work","-b"\],//' s.json
		sagarun run s.json -i one -w 0 || [ $? -eq 4 ]
	}
	victim() { sagarun abort one --why "it was wrong"; }
	promise() {
		victim || :
		sagarun resume --due || [ $? -eq 1 ]
		did_once a -a
		is one undone
		sound
	}
	killed_at_each_call
}

# Creates a saga that is stuck on a failed step, for the tests of the operator verbs.
stuck() {
	store
	defined
	sed -i 's/"run":\["bash","work","b"\]/"retry":{"max":1},"run":"[ -e up ] \&\& bash work b"/
	    s/"undo":\["bash","work","-a"\]/"pivot":true/' s.json
	sagarun run s.json -i one || [ $? -eq 3 ]
	is one stuck
}

@test "sagarun retry: after a kill and a second call, the stuck step runs and the saga commits" {
	world() { stuck; }
	victim() { sagarun retry one b --why "it is up again"; }
	promise() {
		touch up
		victim || :
		sagarun resume one
		did_once a b c
		is one committed
		sound
	}
	killed_at_each_call
}

@test "sagarun skip: after a kill and a retry, the saga commits without its stuck step" {
	world() { stuck; }
	victim() { sagarun skip one b --why "it is not needed"; }
	promise() {
		victim || :
		sagarun resume one
		did_once a c
		is one committed
		sound
	}
	killed_at_each_call
}

@test "sagarun done: after a kill and a retry, the stuck step counts as done and is not rerun" {
	world() { stuck; }
	victim() { sagarun "done" one b --why "by hand"; }
	promise() {
		victim || :
		sagarun resume one
		did_once a c
		is one committed
		sound
	}
	killed_at_each_call
}

@test "sagarun fail: after a kill and a retry, the saga with the stuck step is rolled back" {
	world() {
		store
		defined
		sed -i 's/"run":\["bash","work","b"\]/"once":true,"run":"kill -9 $PPID $$"/' s.json
		sagarun run s.json -i one || [ $? -eq 3 ]
		is one stuck
	}
	victim() { sagarun fail one b --why "it was seen"; }
	promise() {
		victim || :
		sagarun resume one || [ $? -eq 1 ]
		did_once a -a
		is one undone
		sound
	}
	killed_at_each_call
}

# ---- Scripts.

# Writes the script under test.  The tests rerun it after the kill, and then either all steps are
# done or all are undone.
script() {
	store
	cat >job <<-'END'
	set -e
	sagarun step a --undo 'bash work -a' -- bash work a
	sagarun step b --undo 'bash work -b' -- bash work b
	sagarun pivot
	sagarun step c -- bash work c
	END
}
# ends_well COMMAND...: runs the script, and checks that its saga is committed or rolled back.
ends_well() {
	local code=0
	"$@" || code=$?
	[ ! -e wrong ]
	case $code in
	0)
		did_once a b c
		is one committed
		;;
	1)
		# A kill of any process during a step makes the script fail.
		is one undone
		[[ "$(uniq did 2>/dev/null | paste -sd ' ')" =~ ^("a "("b -b ")?-a)?$ ]]
		;;
	*) false ;;
	esac
	sound
}

@test "sagarun step, sagarun pivot: a killed script with an id can run again" {
	world() { script; }
	victim() { sagarun run site -i one -- sh job; }
	promise() { ends_well victim; }
	killed_at_each_call
}

@test "sagarun gc: a retry after a kill removes all finished sagas" {
	world() {
		store
		defined
		sagarun run s.json -i one
		sagarun run s.json -i two
	}
	victim() { sagarun gc --older 0; }
	promise() {
		victim
		[ -z "$(sagarun list)" ]
		sound
	}
	killed_at_each_call
}

# ---- Jobs.

# A command may run twice only if the process that watches it was killed.
jobs_ran_once() {
	local harmless=' (sagarun|shoal-runner|shoal-watch)$'
	[ ! -e wrong ]
	if [[ -z $KILL_MODE && $(grep ^killed ../calls) =~ $harmless ]]; then
		[ "$(sort did | paste -sd ' ')" = "$*" ]
	else
		[ "$(sort -u did | paste -sd ' ')" = "$*" ]
	fi
}
drain() { sagarun work --drain "$@" job -- bash work; }

@test "sagarun submit: a kill keeps each job whose id was printed, and a retry adds no duplicate" {
	helpers+=(drain)
	world() { store; }
	victim() { printf '%s\n' a b c | sagarun submit job -i one --lines; }
	promise() {
		# Each printed id belongs to an accepted job.
		while read -r id; do is "$id" queued; done <../out
		victim >../ids
		drain
		sagarun wait -w 0 - <../ids
		[ "$(paste -sd ' ' did)" = "a b c" ]
		sound
	}
	killed_at_each_call
}

@test "sagarun submit: with --failed, a retry after a kill queues each failed job once" {
	helpers+=(drain)
	world() {
		store
		printf '%s\n' a b | sagarun submit job --lines >ids
		sagarun work --drain job -- false || [ $? -eq 1 ]
	}
	victim() { sagarun submit --failed; }
	promise() {
		victim
		drain
		sagarun wait -w 0 - <ids
		[ "$(sort did | paste -sd ' ')" = "a b" ]
		sound
	}
	killed_at_each_call
}

@test "sagarun work: a worker restarted after a kill completes the queued saga from a JSON file" {
	world() {
		store
		defined
		sagarun submit s -i one
	}
	victim() { sagarun work --drain s.json; }
	promise() {
		victim
		did_once a b c
		is one committed
		sound
	}
	killed_at_each_call
}

@test "sagarun work: a worker with two slots that is restarted after a kill completes all jobs" {
	helpers+=(drain jobs_ran_once)
	world() {
		store
		printf '%s\n' a b c | sagarun submit job --lines >ids
	}
	victim() { drain -j 2; }
	promise() {
		victim
		sagarun wait -w 0 - <ids
		jobs_ran_once a b c
		sound
	}
	killed_at_each_call
}

@test "sagarun work: with --keep 0, a retry after a kill removes only the finished jobs" {
	helpers+=(drain)
	world() {
		store
		printf '%s\n' a b | sagarun submit job --lines
		drain
		sagarun submit job c -i later --in 1d
	}
	victim() { drain --keep 0; }
	promise() {
		victim
		[ "$(sagarun list --json | jq -r '.id + " " + .state')" = "later queued" ]
		[ "$(paste -sd ' ' did)" = "a b" ]
		sound
		# The temporary file of a killed compaction stays until the next compaction.
		sagarun gc
	}
	killed_at_each_call
}

@test "sagarun wait: a retry after a kill prints the output of the job" {
	world() {
		store
		sagarun submit job hello -i one
		sagarun work --drain --output job -- echo
	}
	victim() { sagarun wait one; }
	promise() {
		[ "$status" -ne 0 ] || [ "$(cat ../out)" = hello ]
		[ "$(victim)" = hello ]
		sound
	}
	killed_at_each_call
}

@test "sagarun change: a kill keeps the delayed job queued, and a retry makes it due" {
	helpers+=(drain)
	world() {
		store
		sagarun submit job a -i one --in 1h
	}
	victim() { sagarun change one --in 0; }
	promise() {
		is one queued
		victim
		drain
		is one committed
		sound
	}
	killed_at_each_call
}

@test "sagarun pause: a retry after a kill pauses the queue, so its job does not run" {
	helpers+=(drain)
	world() {
		store
		sagarun submit job a -i one
	}
	victim() { sagarun pause job; }
	promise() {
		victim
		drain
		is one queued
		sound
	}
	killed_at_each_call
}

@test "sagarun continue: a retry after a kill resumes the paused queue, so its job runs" {
	helpers+=(drain)
	world() {
		store
		drain
		sagarun submit job a -i one
		sagarun pause job
	}
	victim() { sagarun 'continue' job; }
	promise() {
		victim
		drain
		is one committed
		sound
	}
	killed_at_each_call
}

@test "sagarun abort: a retry after a kill cancels the queued job, which never runs" {
	helpers+=(drain)
	world() {
		store
		sagarun submit job a -i one
	}
	victim() { sagarun abort one --why "it is not needed"; }
	promise() {
		victim || :
		drain
		[ ! -e did ]
		is one undone
		sound
	}
	killed_at_each_call
}

@test "sagarun run: after a kill, rerunning a command with --recover leaves no saga unfinished" {
	may_stay+='|/(saga-)?site-[0-9a-f]*\.[a-z]*$' # Each run has a random id.
	may_stay+='|\.undo-files$' # After a kill that follows the commit, gc removes it.
	world() { store; }
	victim() {
		sagarun run site --recover -- sagarun step a --undo 'bash work -a' -- bash work a
	}
	promise() {
		victim
		[[ ! -e wrong && $(tail -n 1 did) == a ]]
		sagarun list --json | jq -se 'all(.state == "committed" or .state == "undone")'
		sound
	}
	killed_at_each_call
}

@test "sagarun dismiss: after a kill and a retry, the stuck saga is dismissed" {
	world() {
		store
		sagarun run site -i one -- sh -c 'sagarun pivot; false' || [ $? -eq 3 ]
	}
	victim() { sagarun dismiss one --why 'it was repaired'; }
	promise() {
		victim || :
		is one dismissed
		sound
	}
	killed_at_each_call
}

# ---- Scripts that register their undos.

# Writes the script ./edit, which changes app.conf, does the work a, and evaluates its argument.
# The first undo needs a file in $SAGA_UNDO_DIR, and the second needs an exported variable.
write_edit_script() {
	store
	echo old >app.conf
	touch did
	echo 'bash work "-${WORD-unset}"' >undo-work
	cat >edit <<-'END'
	set -eu
	old=$(mktemp -p "$SAGA_UNDO_DIR")
	cp app.conf "$old"
	sagarun on-rollback cp "$old" app.conf
	echo new >app.conf
	export WORD=a
	sagarun on-rollback sh undo-work
	bash work a
	eval "$1"
	END
}
is_edited() { [[ ! -e wrong && $(<app.conf) == new && $(tail -n 1 did) == a ]]; }
# An undo is registered before its work, so it may also run without that work.
is_restored() {
	[[ ! -e wrong && $(<app.conf) == old && $(uniq did | paste -sd ' ') =~ ^((a )?-a)?$ ]]
}
# The saved variables and files may hold secrets, so they must not outlast their saga.
gc_removes_everything() {
	sagarun gc --older 0
	[ -z "$(sagarun list)" ]
	[ -z "$(find sagas -path '*.undo-*' | tee /dev/stderr)" ]
	sound
}
use_edit_script() {
	may_stay+='|^sagas/(log|index)/' # The compaction of gc begins a segment at any sequence.
	helpers+=(write_edit_script is_edited is_restored gc_removes_everything)
	may_stay+='|/(saga-)?site-[0-9a-f]*\.[a-z]*$' # Each run has a random id.
	may_stay+='|^sagas/sagarun/steps$'          # The first undo creates this directory.
}

@test "sagarun on-rollback: after a kill and --recover, a script is committed or fully undone" {
	use_edit_script
	world() { write_edit_script; }
	victim() { sagarun run site -- sh edit true; }
	promise() {
		sagarun run site --recover -- true
		# The recovering run has committed too.
		if [ "$(sagarun list --state committed --json | wc -l)" -eq 2 ]; then
			is_edited
		else
			[ "$status" -ne 0 ]
			is_restored
		fi
		gc_removes_everything
	}
	killed_at_each_call
}

@test "sagarun on-rollback: a failing script with an id is fully undone after a kill and a retry" {
	use_edit_script
	world() { write_edit_script; }
	victim() { sagarun run site -i one -- sh edit false; }
	promise() {
		if victim; then false; else [ $? -eq 1 ]; fi
		is one undone
		# The retry first rolls back the killed run, and then fails and rolls back again.
		[[ ! -e wrong && $(<app.conf) == old ]]
		[[ $(uniq did | paste -sd ' ') =~ ^(-a )?(a -a ?){0,2}$|^-a$ ]]
		gc_removes_everything
	}
	killed_at_each_call
}

@test "sagarun run: a retry of a killed --recover still has the saved variables and files" {
	use_edit_script
	world() {
		write_edit_script
		sagarun run site -- sh edit 'kill -9 $PPID' || [ $? -eq 137 ]
		is_edited
	}
	victim() { sagarun run site --recover -- true; }
	promise() {
		victim
		is_restored
		did_once a -a
		gc_removes_everything
	}
	killed_at_each_call
}

@test "sagarun gc: a retry after a kill removes the undo files of finished sagas, and no others" {
	use_edit_script
	world() {
		write_edit_script
		sagarun run site -i one -- sh edit 'cd "$SAGA_UNDO_DIR"; mkdir sub; touch sub/file'
		[ -e sagas/sagarun/one.undo-files/sub/file ]
		echo old >app.conf
		sagarun run site -i two -- sh edit 'kill -9 $PPID' || [ $? -eq 137 ]
	}
	victim() { sagarun gc --older 0; }
	promise() {
		# A saga that is still listed can still be undone, so it needs its files.
		! is one committed || grep -qx old sagas/sagarun/one.undo-files/tmp.*
		victim
		[ ! -e sagas/sagarun/one.undo-files ]
		sagarun undo two --why crashed
		is_restored
		gc_removes_everything
	}
	killed_at_each_call
}

@test "sagarun run: with --again, a retry after a kill commits a rolled-back id, and only once" {
	use_edit_script
	world() {
		write_edit_script
		sagarun run site -i one -- sh edit false || [ $? -eq 1 ]
		is one undone
		: >did
	}
	victim() { sagarun run site -i one --again -- sh edit true; }
	promise() {
		# The first retry may have to complete a rollback that the kill has caused.
		victim || {
			[ $? -eq 1 ]
			is_restored
			victim
		}
		is one committed
		is_edited
		: >did
		victim
		[ ! -s did ]
		WORD=a sagarun undo one --why 'it was wrong'
		is_restored
		did_once -a
		gc_removes_everything
	}
	killed_at_each_call
}

@test "sagarun run: with --again, a retry after a kill does not repeat a completed step" {
	world() {
		store
		echo '{"saga":"s","retry":{"delay":0},"steps":[{"id":"a","run":["bash","work","a"]},
		    {"id":"b","run":"test -e fixed"}]}' >s.json
		sagarun run s.json -i one || [ $? -eq 1 ]
		touch fixed
	}
	victim() { sagarun run s.json -i one --again; }
	promise() {
		victim
		[ "$(<did)" = a ]
		is one committed
		sound
	}
	killed_at_each_call
}

@test "sagarun submit: after a kill, a retry queues a command with its variables" {
	world() { store; }
	# shellcheck disable=SC2016 # The job expands the variable.
	victim() { WORD=a sagarun submit -i one -- sh -c 'bash work "$WORD"'; }
	promise() {
		victim
		sagarun gc --older 0
		WORD=other sagarun work --drain
		[ "$(<did)" = a ]
		sound
	}
	killed_at_each_call
}

@test "sagarun gc: a kill keeps the variables of a queued command, and a retry erases the others" {
	world() {
		store
		for word in a b; do
			# shellcheck disable=SC2016 # The job expands the variable.
			WORD=$word sagarun submit -q -- sh -c 'bash work "$WORD"'
			[ $word = b ] || sagarun work --drain
		done
	}
	victim() { sagarun gc --older 0; }
	promise() {
		sagarun work --drain
		[ "$(paste -sd ' ' did)" = 'a b' ]
		victim
		if grep -rq EnvironmentSaved "$SAGARUN_STORE/log"; then false; fi
		sound
	}
	killed_at_each_call
}
