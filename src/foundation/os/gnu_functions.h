/* os/gnu_functions: the functions of Linux's C libraries that both macOS and Windows lack. */
#ifndef TRILHA_OS_GNU_FUNCTIONS_H
#define TRILHA_OS_GNU_FUNCTIONS_H

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static inline void explicit_bzero(void *bytes, size_t size) {
  memset(bytes, 0, size);
  __asm__ volatile("" : : "r"(bytes) : "memory"); /* the zeros count as read */
}

static inline void *memrchr(const void *bytes, int wanted, size_t size) {
  const unsigned char *all = bytes;
  while (size > 0)
    if (all[--size] == (unsigned char)wanted) return memchr(all + size, wanted, 1);
  return NULL;
}

static inline void *reallocarray(void *old, size_t count, size_t size) {
  size_t bytes = 0;
  if (!__builtin_mul_overflow(count, size, &bytes)) return realloc(old, bytes);
  errno = ENOMEM;
  return NULL;
}

/* Compares runs of digits as numbers. Unlike glibc's, it gives leading zeros no meaning of their own. */
static inline int strverscmp(const char *a, const char *b) {
  for (; *a != '\0' || *b != '\0'; a++, b++) {
    const size_t a_digits = strspn(a, "0123456789"), b_digits = strspn(b, "0123456789");
    if (a_digits > 0 && b_digits > 0 && a_digits != b_digits) return a_digits < b_digits ? -1 : 1;
    if (*a != *b) return (unsigned char)*a - (unsigned char)*b;
  }
  return 0;
}

/* Since macOS 15.4 the system has one, which an older Mac would fail to load. */
#define strchrnul(text, wanted) trilha_os_strchrnul(text, wanted)
static inline char *trilha_os_strchrnul(const char *text, int wanted) {
  char *found = strchr(text, wanted);
  return found != NULL ? found : strchr(text, '\0');
}

#endif
