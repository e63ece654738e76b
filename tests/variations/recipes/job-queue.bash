# Submit a job, let a worker run it, and wait for the result.
page=docs/sagarun/jobs.md quote='sagarun submit -q upload a.txt.gz -i upload-a'
properties=job keeps=distinct
before='id=$(echo "$value" | cksum | tr -d " ") && sagarun submit -q "$name" -i "$id" -- "$value"'
tool='sagarun work --drain "$name" --' command=./job
after='sagarun wait "$id"'
again='sagarun submit "$name" --failed && '$tool
