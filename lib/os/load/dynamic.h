/* dynamic: looks up the functions of a library that was loaded with dlopen(3). */
#ifndef SHOAL_OS_LOAD_DYNAMIC_H
#define SHOAL_OS_LOAD_DYNAMIC_H

#include <dlfcn.h>
#include <string.h>

/* For a list with rows of a member and its function, these declare and look up the members. */
#define DYNAMIC_MEMBER(member, name) typeof(name) *member; /* NOLINT(bugprone-macro-*) */
#define DYNAMIC_FIND(member, name)   &&dynamic_find(library, #name, &ret->member)

/*
 * Stores the address of a function in the function pointer *ret.  Returns false if the library
 * lacks it.  The address is copied, because ISO C has no cast from void * to a function pointer.
 */
static inline bool dynamic_find(void *library, const char *name, void *ret)
{
	void *at = dlsym(library, name);

	memcpy(ret, &at, sizeof(at));
	return at != NULL;
}

#endif
