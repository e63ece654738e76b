/*
 * files: loads and checks the definitions of a worker.
 *
 * A mistake that would make every job fail has to stop the worker at its start.  It would otherwise
 * work through the whole queue in seconds, and roll back all jobs.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "sagarun/definition/step_kind.h"
#include "tool/out.h"
#include "worker/worker.h"

#define FILES_MAX       200u
#define INNER_FILES_MAX 1000u
#define FILE_SUFFIX     ".json"

/* ---- Checking. */

/* A path counts only in the first step, because an earlier step may create the program. */
const char *find_missing_program(const struct saga_def *def)
{
	const struct saga_step_def *step = find_step_without_program(def);
	const struct saga_step_def *first = &def->steps[0];
	const char *path =
	    first->run.kind == &step_command && !first->run.shell ? first->run.argv[0] : "";

	if (step != NULL)
		return step->run.argv[0];
	if (strchr(path, '/') == NULL || strchr(path, '$') != NULL || def->before != NULL ||
	    first->dir != NULL || first->when != NULL)
		return NULL;
	return access(path, X_OK) < 0 ? path : NULL;
}

bool worker_enter_dir(const struct worker *w, const struct saga_def *def)
{
	for (size_t i = 0; i < def->count; i++)
		if (def->steps[i].run.kind == &step_command || def->steps[i].run.kind == &step_saga)
			return chdir(w->dir) == 0;
	return true;
}

bool worker_is_group_blocked(const struct worker *w, const struct worker_group *g)
{
	return g->retry_ns != 0 &&
	       (!worker_enter_dir(w, g->def) || find_missing_program(g->def) != NULL);
}

static void check_runnable(const struct saga_def *def, const char *where)
{
	const char *program = find_missing_program(def);
	const char *variable = find_missing_variable(def);
	struct err e;

	if (job_def_check(def, &e) < 0)
		tool_dief(TOOL_DATA, "'%s': %s", where, e.msg);
	if (variable != NULL)
		tool_dief(TOOL_CONFIG, "'%s' needs the variable '%s', which is not set", where,
		          variable);
	if (program != NULL)
		tool_dief(TOOL_CONFIG, "'%s': the command '%s' is not found or not executable",
		          where, program);
}

/* Appends the files of the inner sagas to a list of names, unless the list has them already. */
static void list_inner_files(struct buf *paths, const struct saga_def *def, const char *where)
{
	for (const struct saga_step_def *s = def->steps; s < def->steps + def->count; s++) {
		const char *path = s->run.kind == &step_saga ? s->run.spec : NULL;

		if (path == NULL)
			continue;
		if (s->dir != NULL && path[0] != '/')
			tool_dief(
			    TOOL_DATA,
			    "'%s': step '%s': with 'dir', a worker needs the absolute path of the "
			    "inner saga",
			    where, s->name);
		if (!buf_has_name(paths, path))
			buf_add(paths, path, strlen(path) + 1);
	}
	out_check_memory(paths);
}

/* Checks a definition and its inner sagas, which get their parameters from the job too. */
static void check_definition_tree(const struct worker_file *file)
{
	struct buf paths = {0};
	size_t count = 0;

	check_runnable(file->def, file->path);
	list_inner_files(&paths, file->def, file->path);
	for (size_t at = 0; at < paths.len; at += strlen(paths.data + at) + 1) {
		char *path = strdup(paths.data + at);
		struct saga_def *inner;

		if (path == NULL || ++count > INNER_FILES_MAX)
			tool_dief(TOOL_DATA, "'%s' has too many inner sagas", file->path);
		if (access(path, R_OK) < 0)
			tool_dief(
			    TOOL_NOINPUT,
			    "'%s': the inner saga '%s', relative to the worker's directory: %s",
			    file->path, path, strerror(errno));
		inner = read_definition(path, NULL);
		if (job_def_check(inner, &(struct err){0}) < 0)
			check_runnable(inner, path);
		list_inner_files(&paths, inner, path);
		saga_def_free(inner);
		free(path);
	}
	buf_done(&paths);
}

void worker_check_command(struct worker *w)
{
	const struct job_request sample = {.name = JOB_COMMAND_NAME,
	                                   .params = span_str("{\"" JOB_ARGUMENT "\":\"\"}")};
	struct buf text = {0};
	struct saga_def *def;
	struct err e;

	job_def_put_command(&text, &sample, buf_span(&w->settings));
	out_check_memory(&text);
	def = saga_def_parse(buf_span(&text), &e);
	if (def == NULL)
		tool_usage("%s", e.msg);
	if (w->kind == WORKER_OF_COMMAND) {
		if (job_def_set_command(def, buf_span(&w->command), &e) < 0)
			tool_fail(&e);
		check_runnable(def, w->job_name);
	}
	w->command_def = def;
	w->groups[w->group_count++] = (struct worker_group){
	    .name = w->kind == WORKER_OF_COMMAND ? w->job_name : JOB_COMMAND_NAME, .def = def};
	buf_done(&text);
}

/* ---- Loading. */

static void load_worker_file(struct worker *w, const char *dir, const char *name)
{
	struct worker_file *file;
	struct buf path = {0};

	if (w->file_count == FILES_MAX)
		tool_dief(TOOL_DATA, "a worker can have at most %u definitions", FILES_MAX);
	buf_printf(&path, "%s%s%s%c", dir, *dir != '\0' && dir[strlen(dir) - 1] != '/' ? "/" : "",
	           name, '\0');
	out_check_memory(&path);
	w->files = tool_grow_array(w->files, w->file_count, w->file_count + 1, sizeof(*w->files));
	file = &w->files[w->file_count++];
	file->path = path.data;
	file->def = read_definition(file->path, &file->text);
	job_def_strip_comments(&file->essence, buf_span(&file->text));
	out_check_memory(&file->essence);
	check_definition_tree(file);
}

void worker_load_operand(struct worker *w, const char *path)
{
	const size_t before = w->file_count;
	struct buf names = {0};
	struct err e;
	int dir = file_open_dir(&io_os, AT_FDCWD, path, &e);

	if (dir < 0 && e.code == ENOENT && saga_name_is_valid(path, strlen(path)))
		tool_dief(TOOL_NOINPUT,
		          "there is no file or directory '%s'; for a plain command, write 'sagarun "
		          "work %s -- COMMAND'",
		          path, path);
	if (dir < 0) {
		load_worker_file(w, "", path);
		return;
	}
	if (file_list(&io_os, dir, &names, &e) < 0)
		tool_fail(&e);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
		if (name[0] != '.' && span_has_suffix(span_str(name), span_str(FILE_SUFFIX)))
			load_worker_file(w, path, name);
	if (w->file_count == before)
		tool_dief(TOOL_NOINPUT, "the directory '%s' has no files named *" FILE_SUFFIX,
		          path);
	close(dir);
	buf_done(&names);
}

/* ---- Versions. */

static bool is_named_after_saga(const struct worker_file *file)
{
	const char *slash = strrchr(file->path, '/');
	const char *name = slash != NULL ? slash + 1 : file->path;
	const size_t len = strlen(file->def->name);

	return strncmp(name, file->def->name, len) == 0 && strcmp(name + len, FILE_SUFFIX) == 0;
}

/* Returns the current version among the files with the name of `first`. */
static struct worker_file *choose_version(struct worker *w, struct worker_file *first)
{
	struct worker_file *chosen = first;
	const struct worker_file *rival = NULL;

	for (struct worker_file *f = first + 1; f < w->files + w->file_count; f++) {
		if (strcmp(f->def->name, first->def->name) != 0)
			continue;
		if (is_named_after_saga(f) && !is_named_after_saga(chosen)) {
			chosen = f;
			rival = NULL;
		} else if (is_named_after_saga(f) == is_named_after_saga(chosen) &&
		           !span_is(buf_span(&f->text), buf_span(&chosen->text))) {
			rival = f;
		}
	}
	if (rival != NULL)
		tool_dief(
		    TOOL_DATA,
		    "'%s' and '%s' both define '%s'; give only the version for new jobs the name "
		    "%s" FILE_SUFFIX,
		    chosen->path, rival->path, first->def->name, first->def->name);
	return chosen;
}

void worker_choose_versions(struct worker *w)
{
	for (size_t i = 0; i < w->file_count; i++)
		if (worker_find_file(w, w->files[i].def->name) == NULL) {
			struct worker_file *file = choose_version(w, &w->files[i]);

			file->is_current = true;
			w->groups[w->group_count++] =
			    (struct worker_group){.name = file->def->name, .def = file->def};
		}
}

const struct worker_file *worker_find_file(const struct worker *w, const char *name)
{
	for (size_t i = 0; i < w->file_count; i++)
		if (w->files[i].is_current && strcmp(w->files[i].def->name, name) == 0)
			return &w->files[i];
	return NULL;
}
