# Run a command for each new event.
page=docs/reference/shoal-cookbook.7.md quote='evlog consume mailer orders --'
properties=job keeps=distinct
before='id=$(echo "$value" | cksum | tr -d " ")'
before+=' && evlog append orders -q -t Placed -i "$id" -d order="$value"'
tool='evlog consume "$name" orders --'
command='sh -c '\''exec ./job "$(jq -r .data.order)"'\'
prepare() { evlog init; }
