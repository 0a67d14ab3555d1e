/* os/windows/environment: the process's variables. The C runtime's copy of them is not UTF-8, and misses what .NET or
 * Node sets later. */
#include "os/windows/windows_internal.h"

enum { NAME_CHARS = 1024, VALUE_CHARS = 32768 };

typedef struct kept_value {
  struct kept_value *next;
  char *text;
} kept_value;

/* Callers keep what getenv() returns, so each distinct value stays until the process ends. */
static struct {
  pthread_mutex_t lock;
  kept_value *first;
} values;

static char *keep(char *take_text) {
  pthread_mutex_lock(&values.lock);
  kept_value *kept = values.first;
  while (kept != NULL && strcmp(kept->text, take_text) != 0) kept = kept->next;
  if (kept == NULL && (kept = malloc(sizeof *kept)) != NULL) {
    *kept = (kept_value){values.first, take_text};
    values.first = kept;
  } else {
    free(take_text);
  }
  pthread_mutex_unlock(&values.lock);
  return kept == NULL ? NULL : kept->text;
}

char *trilha_windows_getenv(const char *name) {
  wchar_t wide_name[NAME_CHARS];
  if (!trilha_windows_widen(name, wide_name, NAME_CHARS) || GetEnvironmentVariableW(wide_name, NULL, 0) == 0)
    return NULL;
  wchar_t *value = calloc(VALUE_CHARS, sizeof *value);
  char *text = value != NULL && GetEnvironmentVariableW(wide_name, value, VALUE_CHARS) < VALUE_CHARS
                   ? trilha_windows_narrow_copy(value)
                   : NULL;
  free(value);
  return text == NULL ? NULL : keep(text);
}

int trilha_windows_setenv(const char *name, const char *value, int overwrite) {
  wchar_t wide_name[NAME_CHARS], wide_value[PATH_MAX];
  if (!overwrite && getenv(name) != NULL) return 0;
  if (!trilha_windows_widen(name, wide_name, NAME_CHARS) || !trilha_windows_widen(value, wide_value, PATH_MAX))
    return -1;
  return SetEnvironmentVariableW(wide_name, wide_value) ? 0 : trilha_windows_fail();
}
