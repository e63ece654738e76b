# evlog warns when a wider retention rule removes events that a narrower rule would keep.
load lib/evlog

setup() {
	evlog_setup
	fill log-audit 1 10
	fill log-web 1 10
}
teardown() { evlog_teardown; }

names_wider_rule() {
	run -0 --separate-stderr evlog "$@"
	[[ $stderr == *"'log-audit"*'"selector":"log-*"'* && $stderr != *$'\n'* ]]
}

is_silent() {
	run -0 --separate-stderr evlog "$@"
	[ -z "$stderr" ]
}

# bats test_tags=quick
@test "retain and compact warn if a wildcard rule expires events that another rule would keep" {
	is_silent retain 'log-*' --max-age 1ms
	names_wider_rule retain log-audit --max-age 2555d
	names_wider_rule retain log-audit
	[ "$output" = '{"selector":"log-audit","max_age":"2555d"}' ]
	names_wider_rule retain
	names_wider_rule compact --dry-run
	names_wider_rule compact
	[ "$(evlog read log-audit | wc -l)" -eq 1 ]
	is_silent compact
}

@test "retain warns if a new wildcard rule overrides an existing rule for fewer streams" {
	is_silent retain 'log-audit*' --max-count 8
	names_wider_rule retain 'log-*' --max-count 2
	names_wider_rule compact
	evlog retain 'log-*' --none
	is_silent retain 'log-audit*' --before 3
	names_wider_rule retain 'log-*' --before 5
}

@test "retain prints no warning about retention rules that do not conflict" {
	CI=true is_silent retain 'log-*' --max-count 5
	CI=true is_silent retain log-audit --max-count 2
	CI=true is_silent retain 'audit-*' --max-count 100
	CI=true is_silent retain
	CI=true is_silent compact
}

@test "outside CI, evlog warns of overlapping age and count rules only when a rule changes" {
	evlog retain 'log-*' --max-count 5
	is_silent retain log-web --before 2
	evlog retain log-web --none
	names_wider_rule retain log-audit --max-age 2555d
	is_silent retain log-audit --max-age 2555d
	is_silent compact --dry-run
	CI=true names_wider_rule retain log-audit
	CI=true names_wider_rule compact
	CI=true names_wider_rule retain log-audit --none
}

# bats test_tags=quick
@test "compact prints no warning about overlapping retention rules that agree" {
	evlog retain 'log-*' --max-count 5
	evlog retain log-audit --max-count 100 --before 7
	is_silent compact
	fill log-audit 11 30
	evlog rm log-audit
	is_silent compact
}
