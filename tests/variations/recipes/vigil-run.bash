# Monitor a cron job.
page=docs/vigil/README.md quote="vigil run backup '0 2 * * *' --"
properties='job input'
tool='vigil run "$name" "0 2 * * *" --'
effect() {
	cat results
	check 'vigil has no run' is_recorded vigil show -- "$name"
}
