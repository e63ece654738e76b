# Retry a flaky command.  Only the output of the successful attempt counts.
page=docs/guard/README.md quote='backoff -n 5 --delay 50ms --'
properties='job input output'
tool='backoff -n 3 --delay 10ms --' command='./job "$value" >>"$site/received"'
job='[ "$BACKOFF_TRY" -ge 2 ] || { echo "half a reply"; exit 1; }
work "$1"'
effect() { cat received; }
