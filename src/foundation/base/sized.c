/* base/sized: copying between two versions of one struct. */
#include "base/sized.h"

#include <string.h>

#include "base/error.h"

enum { STRUCT_BYTES_MAX = 4096 }; /* a larger size is an uninitialised one */

static trilha_status size_of(const void *given, const char *name, size_t *ret_size, trilha_error *err) {
  memcpy(ret_size, given, sizeof *ret_size);
  if (*ret_size >= sizeof *ret_size && *ret_size <= STRUCT_BYTES_MAX) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_USAGE, "STRUCT_SIZE_INVALID", "set the member `size` to sizeof(%s)", name);
}

trilha_status trilha_sized_read(void *own, size_t own_size, const void *given, const char *name, trilha_error *err) {
  size_t size = 0;
  trilha_status status = given == NULL ? TRILHA_OK : size_of(given, name, &size, err);
  if (status != TRILHA_OK) return status;
  for (size_t i = own_size; i < size; i++) {
    if (((const unsigned char *)given)[i] == 0) continue;
    return trilha_error_set(err, TRILHA_UNSUPPORTED, "LIBRARY_TOO_OLD",
                            "the program sets a member of %s that this libtrilha does not have; upgrade the library",
                            name);
  }
  memset(own, 0, own_size);
  if (given != NULL) memcpy(own, given, size < own_size ? size : own_size);
  memcpy(own, &own_size, sizeof own_size);
  return TRILHA_OK;
}

trilha_status trilha_sized_write(void *given, const void *own, size_t own_size, const char *name, trilha_error *err) {
  size_t size = 0;
  trilha_status status = size_of(given, name, &size, err);
  if (status != TRILHA_OK) return status;
  memset(given, 0, size);
  memcpy(given, own, size < own_size ? size : own_size);
  memcpy(given, &size, sizeof size);
  return TRILHA_OK;
}
