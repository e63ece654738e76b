# The command prefix of each wrapper.  raftctl elect also covers dlock with a server.
# shellcheck disable=SC2034 # The files that source this one read it.
declare -gA wrappers=(
	[dlock]='dlock job'
	[dlock-fence]='dlock fence --token 1 fence'
	[raftctl-elect]='raftctl elect NAME --'
	[backoff]='backoff --on 99 --'
	[breaker]='breaker -N job --'
	[bulkhead]='bulkhead -N job -j 4 --'
	[deadline]='deadline 1h --'
	[ratelimit]='ratelimit -N job 1000/s --'
	[dcache-run]='dcache run 1h --'
	[vigil-run]='vigil run job --'
	[span-run]='span run job --'
	[jlog-run]='jlog run --'
	[tally-time]='tally time job_seconds --'
	[sagarun-run]='sagarun run job --'
	[sagarun-step]='sagarun step job --'
)
