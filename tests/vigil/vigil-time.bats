# What vigil check reports as minutes, hours and days pass.

load lib/vigil

setup() {
	vigil_setup
	needs_faketime
}

@test "with a check each minute, the host is never gone and a failure is reported at once" {
	vigil run backup 24h -- true
	for minute in {0..70}; do
		[ "$minute" -ne 6 ] || run later +6m vigil run backup 24h -- false
		later "+${minute}m" vigil check --no-host | sed "s/^/$minute /"
	done >mail
	cat mail
	[[ $(<mail) == '6 backup on '*' failed: exit 1'* ]]
	[ "$(wc -l <mail)" -eq 1 ]
}
