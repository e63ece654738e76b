# Creates many jobs without running them, for tests and benchmarks: source lib/history.bash

# import_jobs NAME COUNT [OUTCOME [SUFFIX]]: imports the journals of jobs as a worker writes them.
# Their ids are NAME-OUTCOME-1SUFFIX and so on.  OUTCOME is committed (the default), failed or
# queued.
import_jobs() {
	awk -v name="$1" -v count="$2" -v outcome="${3:-committed}" -v suffix="${4-}" '
	function record(type, data) {
		gsub(/`/, "\"", data)
		printf "{\"specversion\":\"1.0\",\"source\":\"/test\",\"subject\":\"saga-%s\"," \
		    "\"type\":\"%s\",\"id\":\"%s-%d\",\"streamversion\":\"%d\",\"data\":{%s}}\n",
		    id, type, type, version, version, data
		version++
	}
	BEGIN {
		worker = "`token`:`1`,`worker`:`host:1`,"
		step = "`step`:`command`,`phase`:`run`,`attempt`:1"
		for (n = 1; n <= count; n++) {
			id = name "-" outcome "-" n suffix
			version = 0
			job = "`saga`:`" name "`,`params`:{`arg`:`" n "`}"
			record("SagaSubmitted", job)
			if (outcome == "queued")
				continue
			record("SagaBegun", worker job ",`dir`:`/`,`definition`:{" \
			    "`saga`:`" name "`,`params`:{`arg`:{}},`steps`:[{`id`:`command`," \
			    "`run`:[`(the command of the job)`]}]}")
			record("StepStarted", worker step)
			if (outcome == "failed") {
				record("StepEnded", step ",`result`:`fail`,`why`:`exit`,`status`:1")
				record("SagaUndoing", worker "`step`:`command`")
				record("SagaEnded", worker "`outcome`:`undone`,`failed`:true")
			} else {
				record("StepEnded", step ",`result`:`ok`,`why`:`exit`,`status`:0")
				record("SagaEnded", worker "`outcome`:`committed`")
			}
		}
	}' | evlog import -q -s "$SAGARUN_STORE"
}
