/* store/sqlite/error_shape: the SQL function error_shape(TEXT). PostgreSQL's core.error_shape describes it. */
#include <string.h>

#include "store/sqlite/sqlite_internal.h"

static bool follows_label(const char *text, size_t at) {
  static const char *const labels[] = {"status ", "signal ", "code ", "HTTP "};
  for (size_t i = 0; i < sizeof labels / sizeof labels[0]; i++) {
    const size_t size = strlen(labels[i]);
    if (at >= size && memcmp(text + at - size, labels[i], size) == 0) return true;
  }
  return false;
}

static void error_shape(sqlite3_context *context, int count, sqlite3_value **values) {
  static const char word[] = "0123456789-ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
  const char *text = (const char *)sqlite3_value_text(values[0]);
  if (text == NULL) return;
  char *shape = sqlite3_malloc64(strlen(text) + 1);
  if (shape == NULL) {
    sqlite3_result_error_nomem(context);
    return;
  }
  size_t used = 0;
  for (size_t at = 0, size; text[at] != '\0'; at += size) {
    size = strspn(text + at, word);
    if (strcspn(text + at, "0123456789") < size && !follows_label(text, at)) {
      shape[used++] = '#';
      continue;
    }
    if (size == 0) size = 1;
    memcpy(shape + used, text + at, size);
    used += size;
  }
  sqlite3_result_text(context, shape, (int)used, sqlite3_free);
}

int trilha_sqlite_add_error_shape(sqlite3 *db) {
  return sqlite3_create_function_v2(db, "error_shape", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_DIRECTONLY, NULL,
                                    error_shape, NULL, NULL, NULL);
}
