# The user shop has no home directory.
*/20 * * * *  shop  /usr/local/jobs/queue >/dev/null 2>&1
10 1 1 * *    shop  /usr/local/jobs/invoices >/dev/null 2>&1
