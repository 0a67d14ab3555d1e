/* store/sqlite/url: reads Prisma's file: URLs, SQLAlchemy's and JDBC's sqlite URLs, and Microsoft.Data.Sqlite's
 * strings. A string that already names an existing file as sqlite:PATH keeps that meaning. */
#include "store/sqlite/url.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/error.h"
#include "base/store_url.h"
#include "base/url_pairs.h"

enum { NAME_SHOWN_BYTES = 64 };

static const char native[] = "sqlite:";

static bool starts_with(trilha_text text, const char *prefix) {
  return text.size >= strlen(prefix) && strncasecmp(text.data, prefix, strlen(prefix)) == 0;
}

static trilha_text from(trilha_text text, size_t start) {
  return (trilha_text){text.data + start, text.size - start};
}

static bool exists(const char *folder, trilha_text path) {
  char whole[PATH_MAX];
  if (path.size == 0 || path.size >= sizeof whole) return false;
  int size = snprintf(whole, sizeof whole, "%s%.*s", folder, (int)path.size, path.data);
  return size > 0 && (size_t)size < sizeof whole && access(whole, F_OK) == 0;
}

/* These configure the other tool's own connections. */
static trilha_status check_parameters(trilha_text query, trilha_error *err) {
  static const char *const ignored[] = {"connection_limit", "pool_timeout", "socket_timeout",   "timeout",
                                        "busy_timeout",     "cache",        "check_same_thread"};
  while (query.size > 0) {
    const char *end = trilha_text_find(query, '&');
    trilha_text name = {query.data, end == NULL ? query.size : (size_t)(end - query.data)};
    query = from(query, end == NULL ? name.size : name.size + 1);
    bool known = name.size == 0 || trilha_text_is(name, "mode=rwc");
    const char *equals = trilha_text_find(name, '=');
    if (equals != NULL) name.size = (size_t)(equals - name.data);
    for (size_t i = 0; i < sizeof ignored / sizeof *ignored; i++) known = known || trilha_text_is(name, ignored[i]);
    if (!known)
      return trilha_error_set(err, TRILHA_USAGE, "STORE_URL_INVALID",
                              "the SQLite URL has the parameter '%.*s', which Trilha does not support; remove it",
                              (int)name.size, name.data);
  }
  return TRILHA_OK;
}

static void add_decoded(trilha_buffer *out, trilha_text path) {
  for (size_t i = 0; i < path.size; i++) {
    char digits[3] = {0};
    if (path.data[i] == '%' && i + 2 < path.size) memcpy(digits, path.data + i + 1, 2);
    if (strspn(digits, "0123456789abcdefABCDEF") == 2) {
      trilha_buffer_add_char(out, (char)strtol(digits, NULL, 16));
      i += 2;
    } else {
      trilha_buffer_add_char(out, path.data[i]);
    }
  }
}

/* Prisma resolves a relative path against the folder of its schema, usually prisma/. */
static void add_file_url(trilha_buffer *out, trilha_text path, bool tries_prisma) {
  if (starts_with(path, "//localhost/")) path = from(path, strlen("//localhost"));
  if (starts_with(path, "///") || starts_with(path, "//./")) path = from(path, 2);
  if (tries_prisma && !starts_with(path, "/") && !exists("", path) && exists("prisma/", path))
    trilha_buffer_add_string(out, "prisma/");
  add_decoded(out, path);
}

/* sqlite:///app.db is /app.db to Trilha and app.db to SQLAlchemy. The absolute path wins if that file exists. */
static bool means_relative(trilha_text path) {
  trilha_text relative = from(path, strlen("///"));
  if (starts_with(relative, "/") || exists("", path)) return false;
  if (starts_with(relative, "./") || starts_with(relative, "../") || starts_with(relative, ":memory:")) return true;
  return exists("", relative) || (trilha_text_find(relative, '/') == NULL && access("/", W_OK) != 0);
}

static trilha_status add_url(trilha_text url, bool tries_prisma, trilha_buffer *out, trilha_error *err) {
  const trilha_text scheme = {url.data, trilha_store_url_scheme_size(url)};
  trilha_text path = from(url, scheme.size);
  bool is_file_url = starts_with(scheme, "file:"), three_slashes = starts_with(path, "///");
  const char *question = trilha_text_find(path, '?');
  if (question != NULL && (three_slashes || !starts_with(scheme, native))) {
    size_t size = (size_t)(question - path.data);
    bool has_values = trilha_text_find(from(path, size), '=') != NULL;
    trilha_status status = has_values ? check_parameters(from(path, size + 1), err) : TRILHA_OK;
    if (status != TRILHA_OK) return status;
    if (has_values) path.size = size;
  }
  trilha_buffer_add_string(out, native);
  if (is_file_url)
    add_file_url(out, path, tries_prisma);
  else if (three_slashes && (trilha_text_find(scheme, '+') != NULL || means_relative(path)))
    trilha_buffer_add_text(out, from(path, strlen("///")));
  else
    trilha_buffer_add_text(out, path);
  return trilha_buffer_check(out, err);
}

/* Trilha's connections have their own pragmas and time limits. */
static trilha_status check_keyword(trilha_url_pair pair, trilha_error *err) {
  static const char *const ignored[] = {
      "Cache", "Pooling", "Default Timeout", "Command Timeout", "Foreign Keys", "Recursive Triggers", NULL};
  static const char *const modes[] = {"ReadWriteCreate", "ReadWrite", NULL};
  if (*pair.value == '\0' || trilha_url_is_among(pair.name, ignored)) return TRILHA_OK;
  if (trilha_url_is_password(pair.name))
    return trilha_url_refuse(err,
                             "Password is not supported, because Trilha cannot open an encrypted SQLite file; use a "
                             "plain file on an encrypted volume");
  if (!trilha_url_alike(pair.name, "Mode"))
    return trilha_url_refuse(err,
                             "Data Source names a SQLite file, for which '%.*s' is not supported; remove it, or write "
                             "Host=NAME for PostgreSQL",
                             (int)trilha_utf8_boundary(pair.name, strnlen(pair.name, NAME_SHOWN_BYTES)), pair.name);
  return trilha_url_is_among(pair.value, modes)
             ? TRILHA_OK
             : trilha_url_refuse(err,
                                 "Mode must be ReadWriteCreate or ReadWrite, because Trilha writes to a file on disk");
}

static trilha_status add_data_source(const trilha_url_pairs *pairs, trilha_buffer *out, trilha_error *err) {
  static const char *const file_keys[] = {"Data Source", "Filename", NULL};
  static const char data_directory[] = "|DataDirectory|";
  const size_t start = out->size + strlen(native);
  const char *path = NULL;
  bool must_exist = false;
  trilha_status status = TRILHA_OK;
  for (trilha_url_pair pair = {0}; status == TRILHA_OK && trilha_url_next_pair(pairs, &pair);) {
    if (trilha_url_is_among(pair.name, file_keys))
      path = pair.value;
    else
      status = check_keyword(pair, err);
    if (trilha_url_alike(pair.name, "Mode")) must_exist = trilha_url_alike(pair.value, "ReadWrite");
  }
  if (status != TRILHA_OK) return status;
  if (path == NULL) return trilha_url_refuse(err, "it has no Data Source");
  if (starts_with(trilha_text_of(path), data_directory))
    path += strlen(data_directory) + strspn(path + strlen(data_directory), "/\\");
  if (starts_with(trilha_text_of(path), "file:"))
    status = add_url(trilha_text_of(path), false, out, err);
  else
    trilha_buffer_add_format(out, "%s%s", native, path);
  if (status == TRILHA_OK) status = trilha_buffer_check(out, err);
  if (status != TRILHA_OK || !must_exist || exists("", from(trilha_buffer_text(out), start))) return status;
  return trilha_error_set(
      err, TRILHA_NOT_FOUND, "STORE_FILE_MISSING",
      "the database '%s' does not exist, and Mode=ReadWrite forbids creating it; correct the path or remove Mode",
      out->data + start);
}

trilha_status trilha_sqlite_url_translate(trilha_text url, trilha_buffer *out, trilha_error *err) {
  bool names_a_file = starts_with(url, native) && exists("", from(url, strlen(native)));
  if (names_a_file || trilha_store_url_kind(url) != TRILHA_STORE_KIND_SQLITE) {
    trilha_buffer_add_text(out, url);
    return trilha_buffer_check(out, err);
  }
  url = trilha_store_url_trim(url);
  if (trilha_store_url_scheme_size(url) > 0) return add_url(url, true, out, err);
  trilha_url_pairs pairs = {0};
  trilha_status status = trilha_url_split_dotnet(url, &pairs, err);
  if (status == TRILHA_OK) status = add_data_source(&pairs, out, err);
  trilha_url_pairs_done(&pairs);
  return status;
}
