# A host whose records of the job dump contain a password among the command's arguments.  No check
# has reported the job's failure.  4507114 (0.3.0) writes it.
# shellcheck shell=bash
exits_with 2 vigil run -s host dump 24h -- /bin/sh -c 'exit 2; expdp system/hush@orcl'
grep -rq hush host
