# The shipped alerting rules, checked by promtool.

load ../../lib/common

setup() {
	needs promtool
	cd "$BATS_TEST_DIRNAME/../../../share/prometheus" || return
}

@test "the Prometheus alert rules are valid and pass their promtool tests" {
	promtool check rules shoal.rules.yml
	promtool test rules shoal.rules.test.yml
}

@test "every rule fires in a test case, and is documented" {
	local name names
	mapfile -t names < <(sed -n 's/^  - alert: //p' shoal.rules.yml)
	[ ${#names[@]} -gt 0 ]
	for name in "${names[@]}"; do
		grep -qF "{alertname=\"$name\"" shoal.rules.test.yml
		grep -qF "| \`$name\` |" ../../docs/prometheus.md
	done
}
