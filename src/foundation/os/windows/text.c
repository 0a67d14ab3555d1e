/* os/windows/text: UTF-16, and the string functions that the C runtime lacks. */
#include <ctype.h>
#include <fnmatch.h>

#include "os/windows/windows_internal.h"

bool trilha_windows_widen(const char *text, wchar_t *out, size_t size) {
  return MultiByteToWideChar(CP_UTF8, MB_ERR_INVALID_CHARS, text, -1, out, (int)size) > 0 || trilha_windows_fail() == 0;
}

bool trilha_windows_narrow(const wchar_t *text, char *out, size_t size) {
  return WideCharToMultiByte(CP_UTF8, 0, text, -1, out, (int)size, NULL, NULL) > 0 || trilha_windows_fail() == 0;
}

char *trilha_windows_narrow_copy(const wchar_t *text) {
  const size_t size = 3 * wcslen(text) + 1;
  char *copy = calloc(1, size);
  if (copy != NULL) trilha_windows_narrow(text, copy, size);
  return copy;
}

void *trilha_windows_memmem(const void *bytes, size_t size, const void *wanted, size_t wanted_size) {
  for (size_t at = 0; at + wanted_size <= size; at++)
    if (memcmp((const char *)bytes + at, wanted, wanted_size) == 0) return (void *)((uintptr_t)bytes + at);
  return NULL;
}

char *trilha_windows_strndup(const char *text, size_t most) {
  const size_t size = strnlen(text, most);
  char *copy = calloc(1, size + 1);
  return copy == NULL ? NULL : memcpy(copy, text, size);
}

char *trilha_windows_strsep(char **rest, const char *separators) {
  char *first = *rest;
  if (first != NULL) *rest = strpbrk(first, separators);
  if (*rest != NULL) *(*rest)++ = '\0';
  return first;
}

ssize_t trilha_windows_getline(char **line, size_t *capacity, FILE *file) {
  size_t size = 0;
  for (int c = 0; c != '\n' && (c = getc(file)) != EOF;) {
    if (size + 2 > *capacity) {
      char *longer = realloc(*line, 2 * size + BUFSIZ);
      if (longer == NULL) return -1;
      *line = longer;
      *capacity = 2 * size + BUFSIZ;
    }
    (*line)[size++] = (char)c;
    (*line)[size] = '\0';
  }
  return size == 0 ? -1 : (ssize_t)size;
}

static int folded(char c, int flags) {
  return (flags & FNM_CASEFOLD) != 0 ? tolower((unsigned char)c) : (unsigned char)c;
}

/* The rest of the pattern if its first element matches `c`, and otherwise NULL. */
static const char *match_one(const char *pattern, int c, int flags) {
  const bool is_wild = c != '/' || (flags & FNM_PATHNAME) == 0;
  if (*pattern == '?') return is_wild ? pattern + 1 : NULL;
  if (*pattern == '[') {
    const bool negated = pattern[1] == '!' || pattern[1] == '^';
    const char *at = pattern + 1 + negated, *end = *at == '\0' ? NULL : strchr(at + 1, ']');
    bool listed = false;
    for (; end != NULL && at < end; at++) {
      const int first = folded(*at, flags);
      if (at + 2 < end && at[1] == '-') at += 2;
      listed = listed || (c >= first && c <= folded(*at, flags));
    }
    if (end != NULL) return is_wild && listed != negated ? end + 1 : NULL;
  }
  if (*pattern == '\\' && (flags & FNM_NOESCAPE) == 0) pattern++;
  return folded(*pattern, flags) == c ? pattern + 1 : NULL;
}

/* After a mismatch, the last star takes one more character. */
int trilha_windows_fnmatch(const char *pattern, const char *text, int flags) {
  const char *after_star = NULL, *star_end = NULL;
  for (;;) {
    while (*pattern == '*') {
      after_star = ++pattern;
      star_end = text;
    }
    if (*pattern == '\0' && (*text == '\0' || (*text == '/' && (flags & FNM_LEADING_DIR) != 0))) return 0;
    if (*text == '\0') return 1;
    pattern = match_one(pattern, folded(*text++, flags), flags);
    if (pattern != NULL) continue;
    if (after_star == NULL || (*star_end == '/' && (flags & FNM_PATHNAME) != 0)) return 1;
    pattern = after_star;
    text = ++star_end;
  }
}
