# Keep an audit log, in which a repeated job adds nothing.
page=docs/reference/shoal-cookbook.7.md quote='evlog append deploy-web -t Deployed -i 102'
properties=audit keeps=distinct
tool='evlog append "$name" -t Deployed -i "$value" -d sha="$value"' command=''
prepare() { evlog init; }
effect() { evlog read -- "$name" | jq -r .data.sha; }
