#include "evlog/event/warnings.h"

#include "base/count.h"
#include "base/json/json_each.h"

static bool is_well_known_attribute(const struct json_member *m)
{
	static const char *const names[] = {
	    "type",          "id",          "time",         "source",        "subject",
	    "stream",        "expect",      "sequence",     "streamversion", "recordedtime",
	    "streamdeleted", "traceparent", "tracestate",   "correlationid", "causationid",
	    "commandid",     "dataschema",  "partitionkey", "dataref",       "datacontenttype"};

	for (size_t i = 0; i < COUNT(names); i++)
		if (json_key_is(m, names[i]))
			return true;
	return false;
}

const char *event_attributes_warning(const struct json_doc *event)
{
	bool has_unusual = false;

	for (size_t i = 0; i < event->members && i < JSON_MEMBERS_MAX; i++) {
		if (json_key_is(&event->member[i], "specversion"))
			return NULL;
		has_unusual = has_unusual || !is_well_known_attribute(&event->member[i]);
	}
	return has_unusual ? "the event has attributes and no \"data\"; use -t TYPE to store the "
	                     "whole line as the data"
	                   : NULL;
}

const char *event_subject_warning(const struct json_doc *event, struct span stream)
{
	const struct json_value *subject = json_find(event, "subject");

	if (subject == NULL || subject->type != JSON_STRING ||
	    span_is((struct span){subject->p + 1, subject->len - 2}, stream) ||
	    json_find(event, "sequence") != NULL || json_find(event, "streamversion") != NULL)
		return NULL;
	return "\"subject\" is dropped, because the stream name is the subject; use 'evlog import' "
	       "to append to the stream that it names, or jq -c '.about=.subject' to keep it";
}

const char *event_data_warning(const struct json_value *data)
{
	struct json_member first;
	struct json_each it;

	if (data->type != JSON_ARRAY)
		return NULL;
	json_each_begin(&it, data);
	return json_each_next(&it, &first) && first.value.type == JSON_OBJECT
	           ? "the array is stored as one event; use jq -c '.[]' to get one line for each "
	             "element"
	           : NULL;
}
