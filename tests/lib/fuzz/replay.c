/*
 * replay: runs a fuzz target on the files of its corpus, as an ordinary test with any compiler.
 *
 *	usage: f_NAME [-v] DIR...
 *
 * Each input is passed in an allocation of exactly its size, so that a sanitizer or valgrind
 * detects a read past its end.  With -v, each input's name is printed before it runs, so the last
 * name is the input that crashed.  An empty corpus is a failure, because it proves nothing.
 */
#include <dirent.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool verbose;

static void replay_die(const char *what, const char *path)
{
	fprintf(stderr, "replay: %s: ", what);
	perror(path);
	exit(1);
}

static void run_file(const char *path)
{
	FILE *f = fopen(path, "re");
	uint8_t *data = NULL;
	struct stat st;
	size_t size;

	if (verbose)
		fprintf(stderr, "%s\n", path);
	if (f == NULL || fstat(fileno(f), &st) < 0)
		replay_die("open", path);
	size = (size_t)st.st_size;
	data = malloc(size > 0 ? size : 1);
	if (data == NULL || fread(data, 1, size, f) != size)
		replay_die("read", path);
	fclose(f);
	(void)LLVMFuzzerTestOneInput(data, size);
	free(data);
}

static unsigned run_dir(const char *path)
{
	struct dirent **names;
	unsigned inputs = 0;
	int n = scandir(path, &names, NULL, alphasort);

	if (n < 0)
		replay_die("read directory", path);
	for (int i = 0; i < n; i++) {
		char child[4096];

		snprintf(child, sizeof(child), "%s/%s", path, names[i]->d_name);
		if (names[i]->d_name[0] != '.') {
			run_file(child);
			inputs++;
		}
		free(names[i]);
	}
	free(names);
	return inputs;
}

int main(int argc, char **argv)
{
	unsigned inputs = 0;

	for (int i = 1; i < argc; i++)
		if (strcmp(argv[i], "-v") == 0)
			verbose = true;
		else
			inputs += run_dir(argv[i]);
	printf("# %u inputs\n", inputs);
	return inputs == 0;
}
