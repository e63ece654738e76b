# vigil removes only files that it has created and no longer needs.

load lib/vigil

setup() { vigil_setup; }

@test "a file in runs/ that vigil did not create is kept" {
	mkdir -p "store/runs/$(id -u)"
	echo 0.93 >"store/runs/$(id -u)/accuracy.txt"
	[[ $(vigil check --no-host) == *'accuracy.txt: moved aside'* ]]
	[ "$(cat store/runs/rejected-*-accuracy.txt)" = 0.93 ]
}

@test "a muted job stays listed and muted after its run records expire" {
	needs_faketime
	later +0 vigil ping yearly 365d
	later +0 vigil ping often
	later +0 vigil mute often 300d
	later +0 vigil check --no-host
	later +0 vigil ping other
	later +0 vigil forget other
	later +0 vigil check --no-host
	[ "$(later +100d vigil check --no-host)" = '' ]
	before=$(later +100d vigil ls --json)
	exits_with 1 sh -c 'evlog -s store/events read --all | grep RunEnded'
	rm store/table
	[ "$(later +100d vigil ls --json)" = "$before" ]
	[ "$(jq -r .job <<<"$before" | xargs)" = 'often yearly' ]
	later +100d vigil check --no-host
}

@test "forget removes only the named job, and keeps its past runs in the log" {
	vigil ping a 1h
	vigil ping ab 1h
	vigil forget a
	vigil ping a 2h
	vigil forget ab
	vigil check --no-host
	[ "$(vigil ls --json | jq -r '.job + .every')" = a2h ]
	[ "$(vigil log | grep -c .)" -eq 3 ]
}
