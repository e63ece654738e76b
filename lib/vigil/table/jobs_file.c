/*
 * jobs_file: serializes and loads the job table.
 *
 * The format is a checksum and a version, followed by one JSON object per line: first the times of
 * the table, then the hosts, then the jobs.
 */

#include <errno.h>
#include <string.h>

#include "base/hash.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "vigil/member.h"
#include "vigil/table/fields.h"
#include "vigil/table/jobs_impl.h"

enum table_version { TABLE_OF_STRUCTS = 1, TABLE_OF_JSON = 2 };

struct table_head {
	uint32_t crc; /* Checksum of all bytes after this member. */
	uint32_t version;
};

static const struct struct_field table_fields[] = {
    {"tick", offsetof(struct jobs, tick_ns), FIELD_COUNT, JOBS_TIME_MAX, NULL},
    {"here", offsetof(struct jobs, up_since_ns), FIELD_COUNT, JOBS_TIME_MAX, NULL},
    {"muted", offsetof(struct jobs, mute.until_ns), FIELD_COUNT, JOBS_TIME_MAX, NULL},
    {"muted_for", offsetof(struct jobs, mute.length_ns), FIELD_COUNT, JOBS_TIME_MAX, NULL},
    {"local", offsetof(struct jobs, is_local), FIELD_BOOL, 1, NULL},
    {0},
};

static const struct struct_field name_mute_fields[] = {
    {"user", offsetof(struct name_mute, user), FIELD_TEXT, RECORD_USER_MAX + 1, NULL},
    {"job", offsetof(struct name_mute, name), FIELD_TEXT, RECORD_NAME_MAX + 1, NULL},
    {"muted", offsetof(struct name_mute, mute.until_ns), FIELD_COUNT, JOBS_TIME_MAX, NULL},
    {"muted_for", offsetof(struct name_mute, mute.length_ns), FIELD_COUNT, JOBS_TIME_MAX, NULL},
    {0},
};

static void put_first_table_line(struct buf *b, const struct jobs *j)
{
	const struct name_mute *mutes = (const void *)j->name_mutes.data;

	buf_add_char(b, '{');
	fields_put(b, table_fields, j);
	member_begin_array(b, "name_mutes");
	for (size_t i = 0; i < j->name_mutes.len / sizeof(*mutes); i++) {
		member_begin_element(b);
		fields_put(b, name_mute_fields, &mutes[i]);
		buf_add_char(b, '}');
	}
	buf_add_str(b, "]}\n");
}

static void put_table_entry_line(struct buf *b, const struct host_entry *host,
                                 const struct job_entry *job)
{
	buf_add_char(b, '{');
	member_put_text(b, "host", span_str(host->name));
	if (job != NULL) {
		member_put_text(b, "user", span_str(job->user));
		member_put_text(b, "job", span_str(job->name));
		job_put_hosts(b, job);
	}
	json_out_key(b, "state");
	if (job != NULL)
		job_put_state(b, job);
	else
		host_put_state(b, host);
	buf_add_str(b, "}\n");
}

bool jobs_save_part(struct jobs_saver *s, struct buf *b, size_t len)
{
	const struct jobs *j = s->jobs;
	const struct table_head head = {.version = TABLE_OF_JSON};
	const size_t count = j->host_count + j->count;
	size_t start = b->len;

	if (!s->has_begun) {
		start += sizeof(head.crc);
		buf_add(b, &head, sizeof(head));
		put_first_table_line(b, j);
		s->has_begun = true;
	}
	for (; s->at < count && b->len < len; s->at++) {
		const struct job_entry *job =
		    s->at < j->host_count ? NULL : j->jobs[s->at - j->host_count];

		if (job == NULL)
			put_table_entry_line(b, j->hosts[s->at], NULL);
		else if (s->user == NULL || strcmp(job->user, s->user) == 0)
			put_table_entry_line(b, job->host, job);
	}
	if (!b->failed)
		s->crc = crc32c(s->crc, b->data + start, b->len - start);
	return s->at < count;
}

void jobs_save(const struct jobs *j, const char *user, struct buf *b)
{
	struct jobs_saver s = {.jobs = j, .user = user};
	const size_t start = b->len;

	(void)jobs_save_part(&s, b, SIZE_MAX);
	if (!b->failed)
		memcpy(b->data + start, &s.crc, sizeof(s.crc));
}

static int load_first_table_line(struct jobs *j, const struct json_value *line, struct err *e)
{
	struct json_member m;
	struct json_each it;

	fields_read(table_fields, line, j);
	for (iterate_state_array(&it, line, "name_mutes"); json_each_next(&it, &m);) {
		struct name_mute mute = {0};

		fields_read(name_mute_fields, &m.value, &mute);
		buf_add(&j->name_mutes, &mute, sizeof(mute));
	}
	return buf_ok(&j->name_mutes, e);
}

static int load_members(struct jobs *j, struct job_entry *job, const struct json_value *line,
                        struct err *e)
{
	struct json_member m;
	struct json_each it;

	for (iterate_state_array(&it, line, "hosts");
	     json_each_next(&it, &m) && m.value.type == JSON_STRING;) {
		struct host_entry *host =
		    jobs_find_or_add_host(j, (struct span){m.value.p + 1, m.value.len - 2}, e);

		if (host == NULL || job_add_member(j, job, host, e) < 0)
			return -1;
	}
	return 0;
}

static int load_table_line(struct jobs *j, const struct json_doc *line, struct err *e)
{
	const struct json_value *state = json_find(line, "state");
	struct span host_name, user, name;
	struct host_entry *host;
	struct job_entry *job;

	if (state == NULL)
		return load_first_table_line(j, &line->value, e);
	if (member_get_text(line, "host", RECORD_HOST_MAX, &host_name, e) < 0 ||
	    member_get_text(line, "user", RECORD_USER_MAX, &user, e) < 0 ||
	    member_get_text(line, "job", RECORD_NAME_MAX, &name, e) < 0)
		return -1;
	if (host_name.len == 0 || (user.len == 0) != (name.len == 0))
		return err_set(e, EBADMSG, "a line of the job table has no name");
	host = jobs_find_or_add_host(j, host_name, e);
	if (host == NULL)
		return -1;
	if (name.len == 0) {
		host_read_state(host, state);
		return 0;
	}
	job = jobs_find_or_add_job(j, host, user, name, e);
	if (job == NULL || load_members(j, job, &line->value, e) < 0)
		return -1;
	return job_read_state(job, state, e);
}

int jobs_load_lines(struct jobs *j, struct span rest, struct err *e)
{
	while (rest.len > 0) {
		const struct span text = span_cut(&rest, '\n');
		struct json_doc line;

		if (rest.p == NULL)
			return err_set(e, EBADMSG, "the job table is truncated");
		if (json_scan(text.p, text.len, &line, e) < 0 || load_table_line(j, &line, e) < 0)
			return -1;
	}
	return 0;
}

struct jobs *jobs_load(struct span bytes, struct err *e)
{
	struct table_head head = {0};
	const size_t crc_len = sizeof(head.crc);
	struct span rest;
	struct jobs *j;

	if (bytes.len >= sizeof(head))
		memcpy(&head, bytes.p, sizeof(head));
	if ((head.version != TABLE_OF_STRUCTS && head.version != TABLE_OF_JSON) ||
	    head.crc != crc32c(0, bytes.p + crc_len, bytes.len - crc_len)) {
		err_set(e, EBADMSG, "the job table is damaged, or was written by another version");
		return NULL;
	}
	rest = (struct span){bytes.p + sizeof(head), bytes.len - sizeof(head)};
	j = jobs_new();
	if (j == NULL)
		err_set(e, ENOMEM, "out of memory");
	else if ((head.version == TABLE_OF_JSON ? jobs_load_lines : jobs_load_v1)(j, rest, e) == 0)
		return j;
	jobs_free(j);
	return NULL;
}

void jobs_put_excerpt(struct buf *b, const struct job_entry *job)
{
	struct buf lines = {0};

	put_first_table_line(&lines, job->host->table);
	put_table_entry_line(&lines, job->host, NULL);
	put_table_entry_line(&lines, job->host, job);
	member_put_buf(b, "table", &lines);
}
