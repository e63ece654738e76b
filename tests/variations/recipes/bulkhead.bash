# Limit how many jobs run at once.
page=docs/guard/README.md quote='bulkhead -N disk -j 2 --'
properties='job input exclusive'
tool='bulkhead -N "$name" -j 1 --'
