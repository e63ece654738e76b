# Tests the standard input of steps, and the redirections that submit and on-rollback refuse.
# shellcheck disable=SC2016 # The scripts expand the variables.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"

setup() {
	jobs_setup
	SAGARUN_SECRET=$(head -c 32 /dev/urandom | base64)
	export SAGARUN_SECRET
	seq 3 >rows
	printf '%s\n' '"$@" >>did' '[ "$SAGA_ATTEMPT" = 2 ] || exit 75' >flaky
	here=$' <<END\n1\n2\n3\nEND'
}
teardown() { jobs_teardown; }

run_in() { timeout 60 sagarun run site -- "$1" -ec "$2"$'\ntrue'; }
run_one() { timeout 60 sagarun run site -i one -- "$@"; }

# with_open KIND TEXT COMMAND...: runs the command with a pipe, socket or terminal as its input,
# which gets the text when the file "wants" exists, and is never closed.
with_open() {
	python3 -c 'if True:
		import os, socket, subprocess, sys
		kind, text = sys.argv[1:3]
		ends = {"pipe": os.pipe, "terminal": lambda: os.openpty()[::-1],
		        "socket": lambda: [s.detach() for s in socket.socketpair()]}[kind]()
		child = subprocess.Popen(sys.argv[3:], stdin=ends[0])
		while True:
			if text and os.path.exists("wants"):
				os.write(ends[1], text.encode() + b"\n")
				text = ""
			try:
				sys.exit(child.wait(0.02))
			except subprocess.TimeoutExpired:
				pass' "$@"
}

# bats test_tags=quick
@test "a step reads a file, a pipe, a here-document and the pipe of a function" {
	for shell in dash bash; do
		for code in 'sagarun step a -- cat <rows' 'seq 3 | sagarun step a -- cat' \
		    "sagarun step a -- cat$here" 'f() { sagarun step a -- cat; }; seq 3 | f' \
		    'seq 3 | timeout 60 sagarun step a -- cat'; do
			[ "$(run_in $shell "$code" | xargs)" = '1 2 3' ]
		done
		[ "$(run_in $shell 'seq 99999 | sagarun step a -- wc -l')" = 99999 ]
	done
}

@test "a step reads from a slow writer, from Python, and the input of the run" {
	run -0 run_in sh '{ ./gate w; seq 3; } | sagarun step a -- sh -c "touch go; xargs"'
	[ "$output" = '1 2 3' ]
	run -0 sagarun run site -- python3 -c 'import subprocess
subprocess.run("sagarun step a -- cat".split(), input=b"data", check=True)'
	[ "$output" = data ]
	[ "$(echo SQL | sagarun run site -- sagarun step load -- cat)" = SQL ]
	[ "$(sagarun run site -- sagarun step load -- xargs <rows)" = '1 2 3' ]
}

@test "a step consumes only what its command reads" {
	loop='while read -r i; do sagarun step "s$i" -- echo "$i"; done'
	for shell in dash bash; do
		for code in "$loop <rows" "seq 3 | $loop" "$loop$here" "$loop"; do
			[ "$(run_in $shell "$code" <rows | xargs)" = '1 2 3' ]
		done
	done
	code='read -r _; sagarun step a -- sh -c "read -r i; echo a\$i"; cat'
	[ "$(run_in sh "$code" <rows | xargs)" = 'a2 3' ]
	[ "$(seq 3 | run_in sh "$code" | xargs)" = 'a2 3' ]
}

@test "input that never ends neither blocks a step nor prevents its retry" {
	for kind in pipe socket terminal; do
		with_open $kind '' timeout 60 sagarun run site -- \
		    sagarun step a --delay 0 -- sh flaky echo x
	done
	did x x x x x x
	mkfifo idle
	run_in sh 'exec 4<>idle; sagarun step a -- true <&4 | cat &
	    sagarun step b -- true <&4 | sagarun step c -- cat; wait'
}

@test "a step reads late input that never ends, and is then retried only on a terminal" {
	write_plain "sagarun step a --delay 0 -- sh -c 'touch wants; read -r i; sh flaky echo \$i'"
	for kind in pipe socket; do
		fails_with 1 'add --stdin' \
		    with_open $kind $kind timeout 60 sagarun run site -- ./job
		rm wants
	done
	with_open terminal $'one\ntwo' timeout 60 sagarun run site -- ./job
	did pipe socket one two
}

@test "a step is retried with its file or an unread pipe, but not with a used pipe" {
	run_in sh '{ read -r _; sagarun step a --delay 0 -- sh flaky cat; } <rows'
	run_in sh 'yes | sagarun step a --delay 0 -- sh flaky echo x'
	run_in sh 'echo z | sagarun step a --stdin --delay 0 -- sh flaky cat'
	for writer in yes 'echo y'; do
		fails_with 1 'add --stdin' \
		    run_in sh "$writer | sagarun step a --delay 0 -- sh flaky head -n 1"
	done
	did 2 3 2 3 x x z z y y
}

@test "steps in a pipeline do not wait for each other forever" {
	for first in 'sagarun step a -- seq 3' '{ echo 1; sagarun step a -- seq 2 3; }' \
	    'seq 3 | sagarun step a --stdin -- cat'; do
		run -0 run_in sh "$first | sagarun step b -- tac | cat | sagarun step c -- xargs"
		[ "$output" = '3 2 1' ]
	done
	run -0 run_in sh 'sagarun step a -- seq 99999 | sagarun step b -- wc -l'
	[ "$output" = 99999 ]
}

@test "a step that has begun before a step of its writer is stopped" {
	for late in 'sagarun step a -- true; } | cat' 'sagarun step a -- true >out; :; }'; do
		rm -f go
		fails_with 1 'add --stdin to that step' run_in sh \
		    "{ ./gate a; $late | sagarun step b -- sh -c 'touch go; cat; touch loaded'"
		[ ! -e loaded ]
	done
}

@test "a step may feed a loop whose step has already begun" {
	run -0 run_in sh '{ echo 1; ./gate a; sagarun step a -- echo 2; } |
	    while read -r i; do sagarun step "s$i" -- sh -c "touch go; echo $i"; done'
	[ "${lines[*]}" = '1 2' ]
}

@test "a step is not done if its writer was killed, although its command has succeeded" {
	write_plain 'echo $$ >pid' '{ echo b; ./gate w; echo c; } | sagarun step a -- tee out'
	setsid sagarun run site -i one -- ./job 3>&- &
	wait_for 60 test -s out
	kill -KILL -- "-$(<pid)"
	exits_with 4 wait $!
	touch go
	sagarun run site -i one -- ./job
	[ "$(xargs <out)" = 'b c' ]
}

@test "a replayed step lets a finite writer finish, and does not wait for an endless writer" {
	write_plain 'yes | sagarun step a -- head -n 1' 'set -o pipefail' \
	    'seq 99999 | sagarun step b -- wc -l' "[ -e go ] || $crash"
	run -137 sagarun run site -i one -- bash job
	touch go
	[ "$(timeout 60 sagarun run site -i one -- bash job | xargs)" = 'y 99999' ]
	is one committed
}

@test "resume does not repeat a step without its input" {
	write_plain "sagarun step b -- sh -c './gate b; cat >>did' <rows"
	start_run site -i one -- ./job
	signal_run TERM 4
	touch go
	run -4 sagarun resume one
	sagarun run site -i one -- ./job
	did b b b. 1 2 3
}

@test "a replayed step consumes the same input again, and leaves a loop its lines" {
	write_plain "sagarun step a -- sh -c 'read -r i; ./note a\$i'" 'while read -r i; do' \
	    'sagarun step "s$i" -- ./note "$i"' "[ -e go ] || $crash" 'done'
	run -137 run_one ./job <rows
	run -137 sagarun run piped -i two -- sh -c 'exec ./job' <<<$'4\n5\n6'
	touch go
	run_one ./job <rows
	seq 4 6 | sagarun run piped -i two -- sh -c 'exec ./job'
	did a1 2 a4 5 3 6
}

@test "a continued run finds its place in a shared pipe that still had a writer" {
	write_plain "sagarun step a -- sh -c 'touch wants; read -r i'" "[ -e go ] || $crash" \
	    'sagarun step b -- cat >copy'
	run ! with_open pipe 1 sagarun run site -i one -- ./job
	touch go
	run_one ./job <rows
	[ "$(xargs <copy)" = '2 3' ]
}

@test "an interrupted step is not repeated without all of its input" {
	echo 'read -r i; ./gate b; xargs echo $i >all' >reader
	for option in '' --stdin; do
		rm -f go did
		write_plain "sagarun step b $option -- sh reader"
		id=run$option
		exec {rows}< <(seq 3)
		env --default-signal sagarun run site -i "$id" -- ./job <&"$rows" 3>&- &
		await_line b
		kill $!
		exits_with 4 wait $!
		touch go
		fails_with 4 'needs all of it' sagarun run site -i "$id" -- ./job <&"$rows"
		fails_with 4 'needs all of it' sagarun run site -i "$id" -- ./job </dev/null
		fails_with 4 'needs all of it' sagarun run site -i "$id" -- ./job < <(:)
		seq 3 | sagarun run site -i "$id" -- ./job
		[ "$(<all)" = '1 2 3' ]
		rm all
	done
}

@test "a step that was interrupted before it could read still needs its input" {
	write_plain "sagarun step b -- sh -c './gate b; xargs >all'"
	env --default-signal sagarun run site -i one -- ./job <rows 3>&- &
	await_line b
	kill $!
	exits_with 4 wait $!
	touch go
	fails_with 4 'needs all of it' run_one ./job </dev/null
	run_one ./job <rows
	[ "$(<all)" = '1 2 3' ]
}

@test "--again continues after a step that has consumed a part of the input" {
	write_plain "sagarun step a -- sh -c 'read -r i'" \
	    "sagarun step b -- sh -c '[ -e go ] && xargs'"
	run -1 run_one ./job <rows
	touch go
	[ "$(sagarun run site -i one --again -- ./job <rows)" = '2 3' ]
}

# bats test_tags=quick
@test "submit and on-rollback refuse input that they would drop" {
	for shell in dash bash; do
		for code in 'echo data | @ ./note x' 'yes | @ ./note x' '@ ./note x <rows' \
		    "@ cat$here" "@ tee copy$here" 'echo data | timeout 60 @ ./note x' \
		    'dlock --store locks a @ ./note x <rows'; do
			fails_with 64 'no standard input' \
			    $shell -ec "${code/@/sagarun submit --}"$'\n:'
			fails_with 1 'with input' run_in $shell "${code/@/sagarun on-rollback}"
		done
	done
	fails_with 64 'no standard input' bash -ec "sagarun submit name$here"$'\n:'
	fails_with 1 'with input' run_in bash "sagarun on-rollback ./note x$here"
	echo 1 | evlog append -q -s events orders -t Placed
	run ! evlog consume -s events queue orders -- sagarun submit -- cat
	[[ $output == *'no standard input'* ]]
	[ -z "$(ids queued)" ]
	[ ! -e did ]
}

@test "a function can submit a named job before it reads its own file" {
	submit='sagarun submit -q thumb x >/dev/null'
	for shell in dash bash; do
		for code in "f() { $submit; cat; }; f <rows" "{ $submit; cat; } <rows" \
		    "f() { id=\$($submit); cat; }; f <rows" \
		    "f() { timeout 60 $submit; cat; }; f <rows" \
		    "for i in 1; do $submit; cat; done <rows"; do
			[ "$($shell -ec "$code; :" </dev/null)" = "$(<rows)" ]
		done
		run -64 $shell -c 'echo data | sagarun submit thumb y; exit'
	done
	[ "$(ids queued | wc -w)" = 10 ]
	run -64 bash -c 'sagarun submit thumb y <rows; exit'
}

@test "a named job fails if it reads the file that dash has redirected for submit" {
	dash -ec 'sagarun submit -q thumb x <rows; :' </dev/null
	run -1 sagarun work thumb --drain --retry 1 -- sh -ec 'cat; ./note read'
	[ ! -e did ]
	[ "$(ids undone | wc -w)" = 1 ]
}

@test "input that passes through a function is refused, or fails the job that reads it" {
	queue='queue() { sagarun submit -q -- "$@"; :; }'
	for shell in dash bash; do
		for code in 'echo data | queue tee copy' 'queue ./note x <rows' \
		    "queue sqlite3 db$here" "queue python3 -$here"; do
			run -0 $shell -c "$queue; $code"
			[[ $output == *'no standard input'* ]]
		done
		$shell -c "$queue; echo data | queue sort -o sorted"
		$shell -c "$queue; queue sort -o sorted$here"
	done
	bash -c "$queue; { read -r _; queue sort -o sorted; } <rows"
	with_open socket '' sagarun submit -q -- sort -o sorted
	[ "$(ids queued | wc -w)" = 6 ]
	seq 2 | while read -r _; do sagarun submit -q -- ./note loop; done
	sagarun submit -q -- sh -ec 'cat; ./note empty' </dev/null
	run -1 sagarun work --drain --retry 1 --trust-store
	did loop loop empty
	[ "$(ids committed | wc -w)" = 3 ]
}

@test "a continued script refuses other input for a completed step, unless it is forced" {
	for load in '@ <rows' '@' $'@ <<END\n$(cat rows)\nEND' 'cat rows | @'; do
		[[ $load == cat* ]] && option=--stdin || option=
		write_plain "${load/@/sagarun step load $option -- wc -l >/dev/null}" \
		    "[ ! -e crashes ] || { rm crashes; $crash; }" 'sagarun step publish -- ./note p'
		touch crashes
		run sagarun run site -i $((n += 1)) -- ./job <rows
		echo 4 >>rows
		fails_with 5 'completed with other input' sagarun run site -i $n -- ./job <rows
		[ ! -e did ]
		sagarun run site -i $n --force -- ./job <rows
		rm did
	done
}

@test "--again refuses a changed pipe of any size and speed, and accepts the same data" {
	echo 'touch go; wc -l >>loaded' >count
	for load in 'cat rows | @' 'gzip <rows | gunzip | @' '@ < <(cat rows)' '@' \
	    '{ cat rows; ./gate w; } | @'; do
		for count in 3 99999; do
			seq $count >rows
			rm -f fixed go
			write_plain "${load/@/sagarun step l -- sh count}" \
			    'sagarun step check -- test -e fixed'
			id=$((round += 1))
			again=(timeout 60 sagarun run site -i "$id" --again -- bash -e job)
			run -1 "${again[@]}" < <(cat rows)
			touch fixed
			for change in '$s/.$/x/' '$ax'; do
				seq $count | sed "$change" >rows
				fails_with 1 'with other input' "${again[@]}" < <(cat rows)
			done
			seq $count >rows
			"${again[@]}" < <(cat rows)
			[ "$(<loaded)" = $count ]
			rm loaded
		done
	done
}

@test "a step does not run after a replayed step of its pipeline was refused" {
	write_plain 'cat rows | sagarun step a -- cat | {' '[ -e go ] || { cat; exit 1; }' \
	    'sagarun step b -- ./note b; }'
	run -1 run_one ./job
	touch go
	echo 4 >>rows
	fails_with 1 'with other input' sagarun run site -i one --again -- ./job
	[ ! -e did ]
}

@test "--again refuses input for a step that has completed without any" {
	write_plain 'sagarun step l -- cat' 'sagarun step check -- test -e fixed'
	run -1 run_one ./job </dev/null
	line='sagarun run site -i one --again -- ./job'
	for code in "$line <rows" "cat rows | $line"; do
		fails_with 1 'with other input' bash -ec "$code"$'\n:'
	done
	for load in '@ </dev/null' ': | @'; do
		for later in '@ <rows' 'cat rows | @'; do
			write_plain "${load/@/sagarun step l -- cat}" false
			run -1 sagarun run site -i $((id_number += 1)) -- ./job
			write_plain "${later/@/sagarun step l -- cat}"
			fails_with 1 'with other input' \
			    sagarun run site -i $id_number --again -- ./job
		done
	done
}

@test "a run without input is continued on a terminal, with an idle pipe, and in a loop" {
	write_plain 'sagarun step a -- ./note a' 'sagarun step b -- sh -c "./note b; false"'
	again=(timeout 60 sagarun run site -i one --again -- ./job)
	run -1 "${again[@]}" </dev/null
	for kind in pipe socket terminal; do
		run -1 with_open $kind '' "${again[@]}"
	done
	for shell in dash bash; do
		run -1 $shell -c "while read -r _; do ${again[*]}; done <rows"
		run -1 $shell -c "seq 3 | while read -r _; do ${again[*]}; done"
	done
	[ "$(sort did | uniq -c | xargs)" = '1 a 16 b' ]
}

@test "a step whose pipe was empty is refused if the pipe of its function or run now has data" {
	cat >script <<-'END'
	set -e
	load() { sagarun step load -- tee out; }
	if [ "$1" = run ]; then load; else cat rows | load; fi
	sagarun step check -- test -e ok
	END
	for form in function run; do
		rm -f ok
		: >rows
		run -1 sh -c 'cat rows | sagarun run "$0" -i "$0" -- sh script "$0"' "$form"
		touch ok
		echo row >rows
		run -1 sh -c 'cat rows | sagarun run "$0" -i "$0" --again -- sh script "$0"' "$form"
		[[ $output == *'other input'* ]]
	done
}

@test "two steps that tee feeds fail instead of waiting for each other" {
	run -1 timeout 60 sagarun run site -- bash -c \
	    'seq 100000 | tee >(sagarun step a -- wc -l >/dev/null) | sagarun step b -- wc -l'
	[[ $output == *'add --stdin to that step'* ]]
}

@test "a piped loop over a longer list is continued" {
	write_plain 'while read -r i; do sagarun step "s$i" -- ./note "$i"; done' 'test -e fixed'
	run -1 bash -c 'seq 2 | sagarun run site -i one -- ./job'
	touch fixed
	seq 3 | sagarun run site -i one --again -- ./job
	did 1 2 3
}

@test "a loop over a longer list is continued, since its steps have not read that list" {
	write_plain 'while read -r i; do sagarun step "s$i" -- ./note "$i"; done <<END' \
	    '$(cat rows)' END "[ ! -e crashes ] || { rm crashes; $crash; }"
	touch crashes
	run run_one ./job
	echo 4 >>rows
	run_one ./job
	did 1 2 3 4
}

@test "submit and on-rollback work in loops, and with the input of the whole script" {
	loop='while read -r i; do @ ./note "$i"; done'
	for shell in dash bash; do
		for code in "$loop <rows" "seq 3 | $loop" "$loop$here" "$loop" \
		    "@ true; $loop" "exec <rows; @ true; $loop" ": | @ true; $loop" \
		    "seq 3 | while read -r i; do x=\$(@ ./note \$i); done"; do
			rm -f did
			run -1 run_in $shell "${code//@/sagarun on-rollback}"$'\nfalse' <rows
			did 3 2 1
			$shell -ec "${code//@/sagarun submit -q --}"$'\n:' <rows >/dev/null
		done
	done
	[ "$(ids queued | wc -w)" = 54 ]
}

@test "submit works with the input that other programs give to their commands" {
	submit='sagarun submit -q -- true'
	printf 'all:\n\t%s\n' "$submit" >Makefile
	seq 3 | make -s
	seq 3 | xargs sagarun submit -q -- echo
	seq 3 | sagarun submit -q --lines -- echo
	for kind in pipe socket terminal; do
		with_open $kind '' timeout 60 bash -c "$submit"
		with_open $kind '' timeout 60 dash -c "$submit; :"
	done
	printf '%s\n' "$submit" "$submit" | bash
	echo 1 | evlog append -q -s events orders -t Placed
	evlog consume -s events direct orders -n 1 -- sagarun submit -q name
	evlog consume -s events shell orders -n 1 -- sh -c "$submit; :"
	seq 2 | while read -r _; do timeout 60 sagarun submit -q -- true; done
	[ "$(ids queued | wc -w)" = 17 ]
}

@test "on-rollback refuses a pipe or file after a program that only prints" {
	gzip -k rows
	for shell in dash bash; do
		for code in 'cat rows >conf' 'echo SQL | cat' 'printf x >conf' \
		    'gunzip -c rows.gz >conf' 'gzip -dc rows.gz | cat' 'sed s/-i/x/ rows >conf'; do
			fails_with 1 "with '|' or '>'" run_in $shell "sagarun on-rollback $code"
		done
	done
}

@test "on-rollback accepts a redirection of its block, or of a program that does other work" {
	for shell in dash bash; do
		for code in '(mkdir x; @ rm -r x) | tee log' '{ mkdir x; @ rm -r x; } >log' \
		    'y=$(mkdir x; @ rm -r x)' 'exec >log; mkdir x; @ rm -r x' \
		    'f() { mkdir x; @ rm -r x; }; f >log' '@ rm -rf x >>log' \
		    '@ sed -i s/1/1/ rows >log' 'exec >log; @ echo undone' \
		    '{ @ echo undone; :; } | cat' '@ echo undone >/dev/null' \
		    '{ @ echo undone; } >log 2>&1' '@ sh -c "cat rows >conf"'; do
			run -0 run_in $shell "${code/@/sagarun on-rollback}"
			rm -rf x log
		done
	done
}
