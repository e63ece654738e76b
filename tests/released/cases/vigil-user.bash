# The home directory of the user ann, who runs vigil check herself.  Her check has reported the job
# broken, but has not yet collected the job unread.  b2da2d5 (0.1.0) writes it.
# shellcheck shell=bash
echo "ann:x:61001:61001::$PWD/ann:/bin/sh" | cat /etc/passwd - >/srv/passwd
mount --bind /srv/passwd /etc/passwd
mkdir ann
as_ann() { HOME=$PWD/ann unshare --map-user=61001 --map-group=61001 "$@"; }

as_ann vigil run stops 1h -- echo 'before the upgrade'
as_ann vigil run goes-on 1h -- true
exits_with 1 as_ann vigil run broken -- false
as_ann vigil check --no-host
exits_with 1 as_ann vigil run unread -- false
