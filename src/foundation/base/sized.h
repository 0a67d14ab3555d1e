/* base/sized: structs that callers allocate and that may grow.
 *
 * Such a struct begins with `size_t size`, which the caller sets to the sizeof that it was compiled with. */
#ifndef TRILHA_BASE_SIZED_H
#define TRILHA_BASE_SIZED_H

#include <stddef.h>

#include "trilha/error.h"

/* Copies the caller's struct into `own`, which has `own_size` bytes. Members that the caller's version lacks become
 * zero, and so does all of `own` when `given` is NULL. `name` is the struct's name, for the message.
 *
 * Errors: USAGE (STRUCT_SIZE_INVALID) when `size` was not set; UNSUPPORTED (LIBRARY_TOO_OLD) when the caller set a
 * member that this library does not have. */
trilha_status trilha_sized_read(void *own, size_t own_size, const void *given, const char *name,
                                trilha_error *err) TRILHA_MUST_USE;

/* Fills the caller's struct from `own` and keeps its `size`. Members that this library lacks become zero.
 *
 * Errors: USAGE (STRUCT_SIZE_INVALID) when `size` was not set. */
trilha_status trilha_sized_write(void *given, const void *own, size_t own_size, const char *name,
                                 trilha_error *err) TRILHA_MUST_USE;

#endif
