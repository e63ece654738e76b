40 * * * *    shop  /usr/local/jobs/stock >/dev/null 2>&1
0 5 * * 0     shop  /usr/local/jobs/reindex >/dev/null 2>&1
PATH=/usr/local/bin:/usr/bin:/bin
0 3 15 * *    shop  vigil run statements '0 3 15 * *' --grace 1h -- /usr/local/jobs/statements >/dev/null 2>&1
