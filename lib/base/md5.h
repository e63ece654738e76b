/*
 * md5: computes MD5 digests (RFC 1321), only to assign keys to the same servers as other clients
 * do, and for the checksum that S3 requires.
 *
 * MD5 is not secure, so do not use it for anything else.  Pure.
 */
#ifndef SHOAL_BASE_MD5_H
#define SHOAL_BASE_MD5_H

#include <stddef.h>

#define MD5_LEN 16

void md5(const void *p, size_t len, unsigned char ret[MD5_LEN]);

#endif
