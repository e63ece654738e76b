# Lock the rest of a script.
page=docs/reference/dlock.1.md quote='eval "$(dlock hold nightly --pid $$ || echo exit 75)"'
properties='job input exclusive'
before='eval "$(dlock hold "$name" --pid $$ || echo exit 75)"'
