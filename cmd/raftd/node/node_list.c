/*
 * Tickets wait in doubly linked lists.  A list is in order of arrival, unless it is filled by
 * ticket_list_insert_by_index().
 */
#include "node_impl.h"

/* Inserts t after `before`, or at the head of the list if `before` is NULL. */
static void ticket_list_insert_after(struct ticket_list *list, struct node_ticket *before,
                                     struct node_ticket *t)
{
	struct node_ticket *after = before == NULL ? list->first : before->next;

	t->prev = before;
	t->next = after;
	*(before != NULL ? &before->next : &list->first) = t;
	*(after != NULL ? &after->prev : &list->last) = t;
	list->count++;
}

void ticket_list_append(struct ticket_list *list, struct node_ticket *t, enum ticket_state state)
{
	t->state = state;
	ticket_list_insert_after(list, list->last, t);
}

void ticket_list_insert_by_index(struct ticket_list *list, struct node_ticket *t)
{
	struct node_ticket *before = list->last;

	while (before != NULL && before->at.index > t->at.index)
		before = before->prev;
	t->state = TICKET_SUBMITTED;
	ticket_list_insert_after(list, before, t);
}

void ticket_list_remove(struct ticket_list *list, struct node_ticket *t)
{
	*(t->prev != NULL ? &t->prev->next : &list->first) = t->next;
	*(t->next != NULL ? &t->next->prev : &list->last) = t->prev;
	t->prev = t->next = NULL;
	list->count--;
}

struct node_ticket *ticket_list_pop(struct ticket_list *list)
{
	struct node_ticket *t = list->first;

	if (t != NULL)
		ticket_list_remove(list, t);
	return t;
}

struct ticket_list *ticket_list_of(struct raftd_node *n, const struct node_ticket *t)
{
	if (t->state == TICKET_READY)
		return &n->ready;
	if (t->state == TICKET_FORWARDED)
		return &n->forwarded;
	if (t->state == TICKET_SENDING)
		return &n->sending;
	switch (t->kind) {
	case TICKET_COMMAND:
		return t->state == TICKET_QUEUED ? &n->proposals : &n->proposed;
	case TICKET_CHANGE:
		return t->state == TICKET_QUEUED ? &n->admin_requests : &n->proposed;
	case TICKET_TRANSFER:
		return t->state == TICKET_QUEUED ? &n->admin_requests : &n->transfers;
	case TICKET_READ:
		return t->state == TICKET_QUEUED ? &n->reads : &n->rounds;
	case TICKET_DEFERRED_WORK:
		return &n->deferred_waits;
	case TICKET_WATCH:
		break;
	}
	return &n->watches;
}
