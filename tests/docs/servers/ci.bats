# Runs the recipes of docs/ci.md under act and gitlab-ci-local.  The runners and servers share a
# network namespace that has only a loopback interface, so they cannot contact another host.
bats_require_minimum_version 1.5.0

load ../../lib/container
load ../../lib/postgres
load ../../lib/s3
load ../../vigil/lib/ping

# block LANGUAGE N: prints the Nth such code block of the page.
block() {
	awk -v fence="\`\`\`$1" -v wanted="$2" '
	/^```/ { open = !open && $0 == fence && ++count == wanted; next }
	open' "$root/docs/ci.md" | sed s/vigil.example.org/localhost/
}

# write_program PATH SCRIPT: creates an executable shell script.
write_program() {
	printf '#!/bin/sh\n%s\n' "$2" >"$1"
	chmod +x "$1"
}

# ---- The servers

in_network() { nsenter "--net=$POSTGRES_NETNS" "$@"; }

# start_in_network LOG COMMAND...: runs a command in the background, in the test's network
# namespace.
start_in_network() {
	nsenter "--net=$POSTGRES_NETNS" "${@:2}" >"$1" 2>&1 3>&- &
	started $!
}

setup_file() {
	root=$(realpath "$BATS_TEST_DIRNAME/../../..")
	export PATH=$root/build/runners/bin:$root/build/npm/node_modules/.bin:$PATH
	export root BATS_NO_PARALLELIZE_WITHIN_FILE=true
	unshare -n true || skip 'by design: only root can create a network namespace'
	needs act gitlab-ci-local rsync ssh /usr/sbin/sshd
	unshare -n sh -c 'ip link set lo up && : >"$0" && exec sleep infinity' \
	    "$BATS_FILE_TMPDIR/ready" 3>&- &
	network_pid=$!
	wait_for 60 test -e "$BATS_FILE_TMPDIR/ready"
	export POSTGRES_NETNS=/proc/$network_pid/ns/net
	postgres_start
}

teardown_file() {
	postgres_stop
	[ -z "${network_pid-}" ] || stop "$network_pid"
}

# The host "web" is an unprivileged sshd whose only user has the home directory $web.  The clients
# have no default key and no known hosts.
configure_ssh() {
	local program
	web=$(mktemp -d /tmp/shoal-web.XXXXXX)
	ssh-keygen -q -t ed25519 -N '' -f "$web/key"
	printf '%s\n' 'ListenAddress 127.0.0.1:2222' "HostKey $web/key" 'PidFile none' \
	    'AuthorizedKeysFile key.pub' 'AuthenticationMethods publickey' 'StrictModes no' \
	    'DisableForwarding yes' 'Subsystem sftp internal-sftp' \
	    "SetEnv PATH=$web/bin:/usr/bin:/bin" >"$web/sshd_config"
	echo "ann:x:$(id -u nobody):$(id -g nobody)::$web:/bin/sh" >"$web/passwd"
	chown -R nobody "$web"
	printf '%s\n' 'HostName 127.0.0.1' 'Port 2222' 'User ann' 'BatchMode yes' \
	    'IdentityFile none' 'UserKnownHostsFile none' \
	    'KexAlgorithms curve25519-sha256' >ssh_config
	echo "[127.0.0.1]:2222 $(<"$web/key.pub")" >known_hosts
	mkdir bin
	for program in ssh scp; do
		write_program "bin/$program" "exec /usr/bin/$program -F $top/ssh_config \"\$@\""
	done
}

start_sshd() {
	rm -f "$top/sshd.log"
	start_in_network "$top/sshd.log" setpriv --reuid nobody --regid nogroup --clear-groups \
	    env LD_PRELOAD=libnss_wrapper.so NSS_WRAPPER_PASSWD="$web/passwd" \
	    NSS_WRAPPER_GROUP=/etc/group /usr/sbin/sshd -D -e -f "$web/sshd_config"
	sshd_pid=$!
	wait_for 60 grep -qs 'Server listening' "$top/sshd.log"
}

# The setup action gets an archive with links to the programs under test.
serve_archive() {
	mkdir -p public/bin
	ln -s "$B"/bin/* public/bin
	tar -czf public/shoal.tar.gz -C public bin
	start_in_network http.log python3 -um http.server -b 127.0.0.1 -d public 8000
	archive_url=http://127.0.0.1:8000/shoal.tar.gz
	archive_sha256=$(sha256sum <public/shoal.tar.gz | cut -d ' ' -f 1)
	wait_for 60 grep -qs Serving http.log
}

start_vigil() {
	vigil keygen --tls localhost >/dev/null 2>&1
	make_tokens
	start_in_network vigil.log vigil serve -s server --port-file port --token-file tokens \
	    --tls-cert localhost.pem --tls-key localhost.key --gather 0 --notify 'cat >>alerts'
	wait_for 60 test -s port
}

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	top=$PWD database=ci$BATS_TEST_NUMBER
	admin_sql -c "create database $database owner shoal"
	store=postgresql://shoal:hunter2@127.0.0.1:$POSTGRES_PORT/$database
	secret=$(head -c 32 /dev/urandom | base64)
	configure_ssh
	start_sshd
	serve_archive
}

teardown() {
	local runner
	for runner in "$top"/runner-*; do
		tail -n 40 "$runner/log" || :
		signal_processes KILL "HOME=$runner"
	done
	rm -rf "$web"
	stop_started
}

# ---- The runners

# checkout PIPELINE [HEALTH-CHECK]: enters the repository on a new runner with its own disk.
checkout() {
	pipeline=$1
	runner=$(mktemp -d "$top/runner-$1-XXXXXX")
	mkdir -p "$runner"/shop/{.github/{actions,workflows},dist}
	cd "$runner/shop" || return
	cp -r "$root/.github/actions/setup" .github/actions/shoal
	block sh 2 >deploy.sh
	printf '%s\n' WEB=web "${extra_setting-}" >.env
	block yaml 1 >.github/workflows/release.yml
	block yaml 2 >.gitlab-ci.yml
	echo all: >Makefile
	echo "$1" >dist/version
	write_program dist/check-health "${2-true}"
	[ -z "${workflow_edit-}" ] || edit_workflows "$workflow_edit"
	git init -q -b main
	git remote add origin https://localhost/example/shop.git
	git -c user.name=ann -c user.email=ann@localhost commit -q --allow-empty -m "$1"
}

edit_workflows() { sed -i "$@" .github/workflows/*.yml .gitlab-ci.yml; }

# start_on_runner COMMAND...: starts a command with the runner's host name and a clean environment,
# and sets $job_pid.
start_on_runner() {
	start_in_network "$runner/log" env -i --default-signal HOME="$runner" TMPDIR="$runner" \
	    PATH="$top/bin:${PATH//"$B/bin:"/}" SHOAL_ENV=/dev/null SHOAL_CA_FILE="$top/ca.pem" \
	    STATE_DIRECTORY="$runner/state" SAGARUN_KEYS="$runner/keys" \
	    unshare -u sh -c 'hostname "$0" && exec "$@"' "${runner##*/}" "$@"
	job_pid=$!
}

# start_github EVENT: starts the GitHub workflow for this event under act.  Unlike GitHub, act
# would load .env into every step, and so hide the variables that the script sets.  Without --rm,
# it would keep RUNNER_TEMP after a failure.
start_github() {
	start_on_runner env ACT_DISABLE_VERSION_CHECK=1 act "$1" -P ubuntu-24.04=-self-hosted \
	    --no-cache-server --action-offline-mode --container-daemon-socket - \
	    --env-file /dev/null --rm \
	    --env "GITHUB_RUN_ID=$pipeline" --env "GITHUB_RUN_NUMBER=${run_number-$pipeline}" \
	    --var "SHOAL_URL=$archive_url" --var "SHOAL_SHA256=$archive_sha256" \
	    -s "SSH_KEY=$(<"$web/key")" -s "SSH_HOSTS=$(<"$top/known_hosts")" \
	    -s GITHUB_TOKEN=unused -s SHOAL_TOKEN=ping ${store:+-s "SHOAL_STORE=$store"} \
	    ${secret:+-s "SAGARUN_SECRET=$secret"}
}

# Sets the array $variables.  Like GitLab's runner, it puts the file variables beside the checkout,
# where all users can read them.
define_gitlab_variables() {
	install -D -m 644 "$web/key" "$runner/shop.tmp/SSH_KEY"
	install -m 644 "$top/known_hosts" "$runner/shop.tmp/SSH_HOSTS"
	variables=("CI_PIPELINE_ID=$pipeline" SHOAL_TOKEN=ping "SSH_KEY=$runner/shop.tmp/SSH_KEY"
	    "SSH_HOSTS=$runner/shop.tmp/SSH_HOSTS" ${store:+"SHOAL_STORE=$store"}
	    ${secret:+"SAGARUN_SECRET=$secret"})
}

# start_gitlab EVENT: starts the GitLab pipeline for this event under gitlab-ci-local.
start_gitlab() {
	local variables
	define_gitlab_variables
	start_on_runner env PATH="$top/bin:$PATH" gitlab-ci-local --force-shell-executor \
	    --no-color --variable "CI_PIPELINE_SOURCE=$1" --variable "JOB_RUNNER=$runner" \
	    --variable "CI_PIPELINE_IID=${run_number-$pipeline}" "${variables[@]/#/--variable=}"
}

# start_gitlab_docker EVENT [KEY]: runs the release job's script, or another key, in a model of the
# Docker executor.  Each container has a new home directory.
start_gitlab_docker() {
	local script variables
	script=$(/usr/bin/python3 -c 'import sys, yaml
job = yaml.safe_load(sys.stdin)["release"]
print(*(f"export {name}={value!r}" for name, value in job["variables"].items()), sep="\n")
print(*job[sys.argv[1]], sep="\n")' "${2-script}" <.gitlab-ci.yml)
	rm -rf "$runner"/{keys,state}
	define_gitlab_variables
	start_on_runner env PATH="$top/bin:$PATH" "CI_JOB_STATUS=${job_status-running}" \
	    "${variables[@]}" "${gitlab_container[@]}" "$script"
}

# The container's command runs as process 1, with its variables and without a writable store.
start_kubernetes() {
	local words
	mapfile -t words < <(block yaml 3 | /usr/bin/python3 -c \
	    'import json, sys, yaml; print(json.dumps(yaml.safe_load(sys.stdin)))' |
	    jq -r '.spec.jobTemplate.spec.template.spec.containers[0] |
	        (.env[] | "\(.name)=\(.value // "ping")"), .command[]')
	start_on_runner unshare -pf --mount-proc env PATH="$PATH" STATE_DIRECTORY=/proc/none \
	    KUBERNETES_SERVICE_HOST=127.0.0.1 "${words[@]}"
}

finish_job() {
	wait_for 360 gone "$job_pid" || return 124
	wait "$job_pid"
}

run_job() { "start_$1" "${2-push}" && finish_job; }
live_version() { cat "$web/${1-shop}/current/version"; }
release_count() { find "$web/shop" -name version | wc -l; }

# signal_processes SIGNAL VARIABLE=VALUE: signals the processes with that environment entry.
signal_processes() {
	grep -lsxzF "$2" /proc/[0-9]*/environ | cut -d / -f 3 | xargs -r kill "-$1" 2>/dev/null || :
}

cancel_github() { kill -INT "$job_pid"; }
# gitlab-ci-local just exits on a signal, so the test signals the job as GitLab's runner does.
cancel_gitlab() { signal_processes TERM "JOB_RUNNER=$runner"; }
cancel_gitlab_docker() {
	gitlab_cancel "$job_pid"
	cat "$runner/log"
	job_status=canceled start_gitlab_docker push after_script
}

# This health check lasts until the test removes the file $web/paused.
pause=': >paused; while [ -e paused ]; do sleep 0.1; done'
start_until_paused() { "start_$1" push && wait_for 180 test -e "$web/paused"; }

# The killed holder of a lock or saga would otherwise keep it for up to a minute.
expire_leases() {
	admin_sql -d "$database" -c "$(admin_sql -d "$database" -c "
	    select format('update %I.%I set %I = now();', table_schema, table_name, column_name)
	    from information_schema.columns natural join information_schema.tables
	    where column_name = 'until' and table_type = 'BASE TABLE'")"
}

# ---- The scenarios.  The argument of each is the CI system.

check_lock() {
	checkout 1
	write_program deploy "echo \"\$DLOCK_NAME\" >$top/locked"
	edit_workflows -e '/deploy.sh/d' -e "s|make\$|$(block sh 1)|"
	store='' exits_with 1 run_job "$1"
	[ ! -e "$top/locked" ]
	run_job "$1"
	[ "$(<"$top/locked")" = production ]
}

# Each pipeline has another runner, commit and pair of keys for the bucket.
check_cache() {
	local number recipe
	needs minio npm
	# Only the test's runners and the other recipes have these variables.
	recipe="unset TMPDIR STATE_DIRECTORY SAGARUN_KEYS JOB_RUNNER SSH_KEY SSH_HOSTS"
	recipe+="; . $top/keys; . ./recipe"
	mkdir -p minio/my-ci
	for number in 1 2 3; do
		printf 'export %s\n' "AWS_ACCESS_KEY_ID=user$number" \
		    "AWS_SECRET_ACCESS_KEY=password$number" AWS_ENDPOINT_URL=http://127.0.0.1:9000 \
		    npm_config_{offline=true,audit=false,update_notifier=false} >"$top/keys"
		[ $number -lt 3 ] || echo 'export API_URL=production' >>"$top/keys"
		start_in_network "$top/minio.log" env MINIO_BROWSER=off MINIO_UPDATE=off \
		    "MINIO_ROOT_USER=user$number" "MINIO_ROOT_PASSWORD=password$number" \
		    MINIO_CI_CD=on minio server --certs-dir "$top/certs" \
		    --address 127.0.0.1:9000 "$top/minio"
		server=$!
		wait_for 60 in_network curl -fs http://127.0.0.1:9000/minio/health/cluster
		checkout $number
		rm -r dist
		printf '%s\n' dist node_modules >.gitignore
		echo '{"lockfileVersion": 3, "packages": {}}' >package-lock.json
		echo '{"scripts": {"build": "sh build"}}' >package.json
		echo "echo >>$top/builds; mkdir dist; echo \"api \$API_URL\" >dist/page" >build
		write_program deploy true
		block sh 3 | sed "s|^dcache run 30d\(.*\)|dcache why\1 \|\| :; &|" >recipe
		echo "cp dist/page $top/page-\$AWS_ACCESS_KEY_ID" >>recipe
		edit_workflows -e '/deploy.sh/d' -e "s|make\$|$recipe|"
		run_job "$1"
		stop "$server"
		[ "$(wc -l <"$top/builds")" -eq $((number < 3 ? 1 : 2)) ]
	done
	[ "$(cat "$top"/page-user? | paste -sd ,)" = 'api ,api ,api production' ]
	grep -q 'variable API_URL .* was different' "$runner/log"
}

check_order() {
	checkout 8 false
	exits_with 1 run_job "$1"
	[[ $(readlink "$web/shop/current") == empty && $(release_count) == 0 ]]

	checkout 10
	run_job "$1"
	[ "$(live_version)" = 10 ]
	run ! grep hunter2 "$runner/log"

	checkout 9
	exits_with 1 run_job "$1"
	grep -q 'the newer pipeline 10 is live' "$runner/log"
	[ "$(live_version)" = 10 ]

	checkout 20000000000
	mv .github/workflows/{release,renamed}.yml
	run_number=1 run_job "$1"
	[ "$(live_version)" = 20000000000 ]

	# A failed repetition of the live pipeline must not remove the live files.
	checkout 20000000000 false
	exits_with 1 run_job "$1"
	[ "$(live_version) $(release_count)" = '20000000000 2' ]
}

check_missing_secret() {
	checkout 1
	store='' exits_with 1 run_job "$1"
	grep -q 'sagarun.*: .*SHOAL_STORE' "$runner/log"
	secret='' exits_with 1 run_job "$1"
	grep -q 'sagarun.*: .*SAGARUN_SECRET' "$runner/log"
	[ ! -e "$web/shop" ]
}

# GitLab's runner removes shop.tmp after the job, but gitlab-ci-local does not know that directory.
has_copy_of_key() { grep -rF --exclude-dir=shop.tmp -e "$(sed -n 5p "$web/key")" "$runner"; }

check_runner_keys() {
	local health
	for health in true false; do
		checkout 1 "$health"
		mkdir "$runner/.ssh"
		ssh-keygen -q -t ed25519 -N '' -f "$runner/.ssh/id_ed25519"
		cp -a "$runner/.ssh" "$runner/ssh-before"
		run_job "$1" || grep -q 'rolled back' "$runner/log"
		[ "$(live_version)" = 1 ]
		diff -r "$runner/ssh-before" "$runner/.ssh"
		run ! has_copy_of_key
	done
}

check_similar_names() {
	local admin_pid
	checkout 22 "$pause"
	edit_workflows s/shop-production/shop-production-admin/
	sed -i 's|shop/|shop-admin/|g' deploy.sh
	start_until_paused "$1"
	admin_pid=$job_pid

	checkout 21
	run_job "$1"
	rm "$web/paused"
	job_pid=$admin_pid finish_job
	[ "$(live_version shop) $(live_version shop-admin)" = '21 22' ]
}

# Deploys version 1, and leaves version 2 in a health check that will fail.
start_second_deployment() {
	checkout 1
	run_job "$1"
	checkout 2 "$pause; false"
	start_until_paused "$1"
	[ "$(live_version)" = 2 ]
}

check_cancellation() {
	local extra_setting='export STAGE=production'
	start_second_deployment "$1"
	"cancel_$1"
	wait_for 180 gone "$job_pid"
	[ "$(live_version) $(release_count)" = '1 1' ]
}

check_cancelled_upload() {
	checkout 1
	run_job "$1"
	checkout 2 ': >went-live'
	write_program "$top/bin/scp" \
	    "(cd $web && exec flock uploading sh -c '$pause') && $(tail -n 1 "$top/bin/scp")"
	start_until_paused "$1"
	"cancel_$1"
	wait_for 180 gone "$job_pid"
	flock -n "$web/uploading" true
	[[ $(live_version) == 1 && $(release_count) == 1 && ! -e $web/went-live ]]
}

# The cleanup step gets neither the job's shell variables nor the script's exported variables.
check_killed_sagarun() {
	local extra_setting="export STAGE=production; echo \$PPID >$top/sagarun.pid"
	start_second_deployment "$1"
	kill -KILL "$(<"$top/sagarun.pid")"
	exits_with 1 finish_job
	[ "$(live_version) $(release_count)" = '1 1' ]
}

# Like `docker exec`, this shell wrapper forwards no signal, and the step outlives it.
imitate_container_job() {
	write_program "$top/bin/detached-sh" \
	    'exec setsid -fw sh -e "$1" </dev/null >>"$HOME/steps.log" 2>&1'
	workflow_edit='s/^jobs:/defaults: {run: {shell: "detached-sh {0}"}}\n&/'
}

check_target_down() {
	start_second_deployment "$1"
	stop "$sshd_pid"
	rm "$web/paused"
	exits_with 1 finish_job
	grep -q stuck "$runner/log"
	[ "$(live_version)" = 2 ]

	start_sshd
	checkout 3
	run_job "$1"
	[ "$(live_version) $(release_count)" = '3 2' ]
}

# Kills all processes of the runner, and deletes its disk with the job's ssh key and programs.
lose_runner() {
	signal_processes STOP "HOME=$runner"
	signal_processes KILL "HOME=$runner"
	exits_with 137 finish_job
	expire_leases
	cd "$top" || return
	rm -rf "$runner"
}

# The additional undo needs a variable of the script, and finds a tool through PATH.
check_lost_runner() {
	local extra_setting="export STAGE=staging
	    sagarun on-rollback deadline 5m -- sh -c 'echo \"\$STAGE\" >>$top/undone'"
	start_second_deployment "$1"
	lose_runner
	[ "$(live_version)" = 2 ]

	extra_setting='export STAGE=production' checkout 3 false
	exits_with 1 run_job "$1"
	[ "$(live_version) $(release_count) $(<"$top/undone")" = '1 1 staging' ]
	in_network "$POSTGRES_BIN/pg_dump" "$store" >"$top/dump"
	grep -q shop-production "$top/dump"
	run ! grep -e staging -e "$(printf staging | od -An -tx1 | tr -d ' ')" "$top/dump"
}

# delay_remote_command PROGRAM PATTERN: on the target, the next call of the program whose arguments
# match the pattern waits until finish_remote_command.
delay_remote_command() {
	mkdir "$web/bin"
	write_program "$web/bin/$1" "case \$* in $2) ;; *) exec /bin/$1 \"\$@\" ;; esac
	    /bin/mkdir delayed 2>/dev/null || exec /bin/$1 \"\$@\"
	    exec >late.log 2>&1; $pause; /bin/$1 \"\$@\"; : >finished"
}

finish_remote_command() {
	rm "$web/paused"
	wait_for 60 test -e "$web/finished"
}

# check_late_write SYSTEM PROGRAM PATTERN
check_late_write() {
	checkout 1
	run_job "$1"
	delay_remote_command "$2" "$3"
	checkout 2
	start_until_paused "$1"
	"cancel_$1"
	wait_for 180 gone "$job_pid"
	finish_remote_command
	[ "$(live_version) $(release_count)" = '1 1' ]
}

check_schedule() {
	start_vigil
	checkout 77
	write_program report.sh 'echo hunter2; exit 1'
	exits_with 1 run_job "$1" schedule
	wait_for 60 grep -qs shop-prod-report "$top/alerts"
	[ "$1" = kubernetes ] || wait_for 60 grep -qE 'https://.*/(runs/77|jobs/)' "$top/alerts"

	checkout 78
	write_program report.sh true
	run_job "$1" schedule
	wait_for 60 grep -q 'recovered' "$top/alerts"
	run ! grep -r hunter2 "$top/alerts" "$top/server"
}

@test "GitHub: the first recipe takes a lock, and needs its secret" { check_lock github; }
@test "GitLab: the first recipe takes a lock, and needs its secret" { check_lock gitlab; }

@test "GitHub: the next pipeline gets the cached build, also with new keys" { check_cache github; }
@test "GitLab: the next pipeline gets the cached build, also with new keys" { check_cache gitlab; }

@test "GitHub: an older or failed pipeline keeps the live version in place" { check_order github; }
@test "GitLab: an older or failed pipeline keeps the live version in place" { check_order gitlab; }

@test "GitHub: nothing is deployed without a secret" { check_missing_secret github; }
@test "GitLab: nothing is deployed without a secret" { check_missing_secret gitlab; }

@test "GitHub: a job keeps the runner's ssh key, and leaves no other" { check_runner_keys github; }
@test "GitLab: a job keeps the runner's ssh key, and leaves no other" { check_runner_keys gitlab; }

@test "GitHub: applications with similar names are independent" { check_similar_names github; }
@test "GitLab: applications with similar names are independent" { check_similar_names gitlab; }

@test "GitHub: a cancelled job rolls back" { check_cancellation github; }
@test "GitLab: a cancelled job rolls back" { check_cancellation gitlab; }

@test "GitHub: a remote switch that runs after the rollback changes nothing" {
	check_late_write github mv '*shop/current'
}

@test "GitLab: a remote switch that runs after the rollback changes nothing" {
	check_late_write gitlab mv '*shop/current'
}

@test "a remote preparation that runs after the rollback changes nothing" {
	check_late_write github ln '*'
}

@test "a remote undo that runs after the next deployment changes nothing" {
	checkout 1
	run_job github
	delay_remote_command mv '*/old*'
	checkout 2 false
	start_until_paused github
	lose_runner
	checkout 3
	run_job github
	finish_remote_command
	[ "$(live_version) $(release_count)" = '3 2' ]
}

@test "GitLab: after_script can log in to complete a rollback" { check_killed_sagarun gitlab; }

@test "GitHub: a cancelled container job rolls back" {
	imitate_container_job
	check_cancellation github
}

@test "GitHub: a cancelled container job stops the deployment under dlock" {
	local wait_command
	wait_command=$(grep -o 'dlock -w [^`]* true' "$root/docs/ci.md")
	imitate_container_job
	checkout 1
	write_program deploy "echo \$\$ >$top/deploy.pid; cd $web; $pause"
	edit_workflows -e "s|exec sagarun .*|$(block sh 1)|" \
	    -e "s|sagarun run .* true\$|$wait_command \&\& : >$top/released|"
	start_until_paused github
	cancel_github
	wait_for 180 gone "$job_pid"
	gone "$(<"$top/deploy.pid")"
	[ -e "$top/released" ]
}

@test "GitHub: a container job that is cancelled during its upload does not go live" {
	imitate_container_job
	check_cancelled_upload github
}

@test "GitLab's Docker executor: a job that is cancelled during its upload does not go live" {
	check_cancelled_upload gitlab_docker
}

@test "GitLab's Docker executor: a cancelled job rolls back" { check_cancellation gitlab_docker; }

@test "GitLab's Docker executor: after_script completes a rollback in a new container" {
	start_second_deployment gitlab_docker
	container_kill "$job_pid"
	expire_leases
	[ "$(live_version)" = 2 ]
	job_status=canceled start_gitlab_docker push after_script
	finish_job
	[ "$(live_version) $(release_count)" = '1 1' ]
}

@test "GitLab's Docker executor: a cancelled job stops the deployment under dlock" {
	checkout 1
	write_program deploy "set -e; cd $web
	    backoff --delay 1ms -- sh -c '[ -e paused ] || { : >paused; exec sleep infinity; }'
	    : >went-live"
	edit_workflows -e '/deploy.sh/d' -e "s|make\$|$(block sh 1)|"
	start_until_paused gitlab_docker
	gitlab_cancel "$job_pid"
	[ ! -e "$web/went-live" ]
	SHOAL_STORE=$store in_network dlock -w 2m production true
}

@test "a rollback restores a link whose target has a space and a quote" {
	install -d -o nobody "$web/shop" "$web/shop/Ann's fix"
	ln -s "Ann's fix" "$web/shop/current"
	checkout 1 false
	exits_with 1 run_job github
	[ "$(readlink "$web/shop/current") $(release_count)" = "Ann's fix 0" ]
	grep -q 'rolled back' "$runner/log"
}

@test "GitHub: the next job retries a rollback whose target was down" { check_target_down github; }
@test "GitLab: the next job retries a rollback whose target was down" {
	[ -n "${SOAK-}" ] || skip 'by design: with after_script, the retries take three minutes'
	check_target_down gitlab
}

@test "GitHub: a runner with another path rolls back a killed job" { check_lost_runner github; }
@test "GitLab: a runner with another path rolls back a killed job" { check_lost_runner gitlab; }

@test "GitHub: the alert for a failed scheduled job omits its output" { check_schedule github; }
@test "GitLab: the alert for a failed scheduled job omits its output" { check_schedule gitlab; }
@test "Kubernetes: a failed scheduled job's alert omits its output" { check_schedule kubernetes; }

@test "a traced test command retries a network error and exports spans without a token" {
	echo 200 >replies
	start_in_network collector.log env ANSWERS_LOG_AUTHORIZATION=1 \
	    "$B/tests/programs/answers" port replies spans
	wait_for 60 test -s port
	printf 'check:\n\t@test -e warm || { : >warm; echo Connection reset by peer; false; }\n' \
	    >Makefile
	cat >test.sh <<-END
	span run test -- backoff -n 3 --on timeout --on-output '[Cc]onnection reset' --all-output \
	    -- deadline 10m -- make check
	span tree && span send --retry-for 1m http://127.0.0.1:$(<port)
	END
	SHOAL_TOKEN=hunter2 SPAN_STORE=$PWD/traces in_network sh -e test.sh
	grep -q '"test"' spans
	run ! grep -r hunter2 spans traces
}

@test "the setup action accepts a downloaded archive only if its checksum matches" {
	checkout 1
	archive_url=file://$top/public/shoal.tar.gz
	archive_sha256=0 exits_with 1 run_job github
	grep -q "The archive's checksum is $archive_sha256" "$runner/log"
	[ ! -e "$web/shop" ]
	run_job github
}

@test "actionlint accepts the workflow" {
	PATH=$PATH:$root/build/actionlint/bin
	needs actionlint
	checkout 1
	actionlint
}
