# A release refuses the sagas that it would run with empty data, and handles the others.
bats_require_minimum_version 1.5.0

load ../lib/released
load ../lib/common

setup() { cd "$BATS_TEST_TMPDIR" || exit; }

job() { sh -ec 'eval "$(sagarun begin -i "$0")"; '"$2" "$1" </dev/null; }

refuses_input() {
	export SAGARUN_STORE=$PWD/sagas
	# The first attempt suspends the saga by stopping the `sagarun step` that runs it.
	cat >step <<-'END'
	echo $$ >pid
	exec sagarun step a --stdin -- \
	    sh -c '[ -e go ] || { kill "$(cat pid)"; exec sleep 600; }; cat >out'
	END
	run -4 job one 'echo hello | sh step'
	touch go
	run -78 with_old sagarun resume --all
	run -78 with_old sagarun resume one
	[[ $output == *SAGA_NEEDS_NEWER_SAGARUN* ]]
	[ ! -e out ]
	job one 'echo hello | sh step; sagarun commit'
	[ "$(cat out)" = hello ]
	with_old sagarun resume --due
}

@test "an old release refuses to resume a saga whose step needs its saved standard input" {
	with_release b2da2d5 refuses_input
}

refuses_long_output() {
	export SAGARUN_STORE=$PWD/sagas
	local step='sagarun step a --undo "wc -l <\$SAGA_OUT >$0" -- seq'
	job long "$step 200001 >/dev/null; sagarun commit"
	job short "$step 3; sagarun commit"
	run -78 with_old sagarun undo long --why test
	[ ! -e long ]
	with_old sagarun list
	with_old sagarun undo short --why test
	sagarun undo long --why test
	[ "$(cat short long | xargs)" = "2 200000" ]
}

@test "an old release refuses to undo a step with a long output, which current sagarun undoes" {
	with_release b2da2d5 refuses_long_output
}
