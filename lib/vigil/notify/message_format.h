/*
 * message_format: the requests that chat services, ntfy, PagerDuty and mail servers expect.
 *
 * Pure.  Text from jobs always stays text: it cannot mention people, add markup or add headers.
 */
#ifndef SHOAL_VIGIL_NOTIFY_MESSAGE_FORMAT_H
#define SHOAL_VIGIL_NOTIFY_MESSAGE_FORMAT_H

#include "vigil/notify/notification.h"
#include "vigil/notify/receiver.h"

/* The longest wait that a service can ask for, so that a wrong value cannot silence alerts. */
#define MESSAGE_WAIT_MAX_NS (INT64_C(3600) * 1000000000)

/*
 * Appends the body of each HTTP request for the receiver, each followed by a NUL.  PagerDuty needs
 * a request for each event, and all other services need a single request.
 */
void message_put_http_bodies(struct buf *to, const struct receiver *r,
                             const struct notification *n);

/* Appends the URL of the requests as a C string. */
void message_put_http_url(struct buf *to, const struct receiver *r);

/*
 * Appends a text as the value of a header.  Unless it is plain ASCII, it is written as the encoded
 * words of RFC 2047, with `separator` between them.
 */
void message_put_header_value(struct buf *to, struct span text, const char *separator);

/* Appends a mail with its headers.  `date` is the value of the Date header. */
void message_put_mail(struct buf *to, const struct receiver *r, const struct notification *n,
                      const char *date);

/*
 * Returns how long an error reply asks us to wait, or 0 if it names no time.  The time is in the
 * header Retry-After, or in the member retry_after of Discord's and Telegram's replies.
 */
int64_t message_retry_wait_ns(const char *retry_after, struct span body, int64_t now_ns);

#endif
