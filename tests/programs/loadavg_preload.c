/* loadavg_preload: makes getloadavg(3) report $LOAD_PER_PROCESSOR for each processor. */
#include <stdlib.h>
#include <unistd.h>

__attribute__((visibility("default"))) int getloadavg(double loads[], int count)
{
	const char *load = getenv("LOAD_PER_PROCESSOR");

	if (load == NULL)
		return -1;
	for (int i = 0; i < count; i++)
		loads[i] = strtod(load, NULL) * (double)sysconf(_SC_NPROCESSORS_ONLN);
	return count;
}
