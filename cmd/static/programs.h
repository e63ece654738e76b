/* programs: the list of the programs in the static program, which mk/static.mk generates. */
#ifndef SHOAL_CMD_STATIC_PROGRAMS_H
#define SHOAL_CMD_STATIC_PROGRAMS_H

struct static_program {
	const char *name; /* NULL ends the list. */
	int (*main)(int argc, char **argv);
};

extern const struct static_program static_programs[];

#endif
