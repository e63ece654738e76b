# A server and its hosts web1 to web4, with mutes of each kind for seven days.  7cdb036 (0.5.0)
# writes it.
#
# web1 has muted its job backup, and web2 has muted itself.  The other mutes were set on the server:
# the host web3, the job nightly of all hosts, the shared job sync, and a problem of web1's doctor.
# shellcheck shell=bash
vigil serve -s server --listen 127.0.0.1:0 --port-file port --gather 0 2>/dev/null &
daemons+=($!)
wait_for 60 test -s port
at=http://127.0.0.1:$(<port)
on() { VIGIL_HOST=$1 VIGIL_STORE=$PWD/$1 "${@:2}"; }
report_all() { for host in web{1,2,3,4}; do on "$host" vigil check --no-host --server "$at"; done; }

for host in web{1,2,3,4}; do on "$host" vigil run nightly 24h -- true; done
on web1 vigil run backup 24h -- true
on web1 vigil run sync 24h --shared -- true
exits_with 75 on web4 vigil run sync 24h --shared -- sh -c 'exit 75'
breaker -N pay -- true
breaker trip pay
exits_with 1 on web1 vigil run doctor 24h -- shoal doctor
report_all

on web1 vigil mute backup 7d
on web2 vigil mute --host web2 7d
vigil mute -s "$at" --host web3 7d
vigil mute -s "$at" nightly 7d
vigil mute -s "$at" sync 7d
vigil mute -s "$at" --problem breaker/open/pay 7d
report_all
end_daemons
rm port
