/* base/store_url: recognises connection strings. No message repeats more of one than its scheme. */
#include "base/store_url.h"

#include <strings.h>

#include "base/error.h"

enum { SCHEME_SHOWN_BYTES = 32 };

static bool is_in(const char *set, char c) {
  return c != '\0' && strchr(set, c) != NULL;
}

static bool is_space(char c) {
  return is_in(" \t\r\n", c);
}

static bool is_letter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static bool is_digit(char c) {
  return c >= '0' && c <= '9';
}

static trilha_text from(trilha_text text, size_t start) {
  return start == 0 ? text : (trilha_text){text.data + start, text.size - start};
}

static bool starts_with(trilha_text text, const char *prefix) {
  return text.size >= strlen(prefix) && strncasecmp(text.data, prefix, strlen(prefix)) == 0;
}

static trilha_text without_space(trilha_text text) {
  while (text.size > 0 && is_space(text.data[0])) text = from(text, 1);
  while (text.size > 0 && is_space(text.data[text.size - 1])) text.size--;
  return text;
}

static trilha_text without_quotes(trilha_text text) {
  bool quoted = text.size >= 2 && is_in("\"'`", text.data[0]) && text.data[text.size - 1] == text.data[0];
  return quoted ? without_space((trilha_text){text.data + 1, text.size - 2}) : text;
}

/* The offset just after the first `key=` that stands at the start of a parameter; text.size + 1 when there is none. */
static size_t find_key(trilha_text text, const char *const *keys) {
  for (size_t i = 0; i < text.size; i++) {
    if (i > 0 && !is_space(text.data[i - 1]) && !is_in(";?&=\"'`", text.data[i - 1])) continue;
    for (const char *const *key = keys; *key != NULL; key++) {
      if (!starts_with(from(text, i), *key)) continue;
      size_t end = i + strlen(*key);
      while (end < text.size && is_space(text.data[end])) end++;
      if (end < text.size && text.data[end] == '=') return end + 1;
    }
  }
  return text.size + 1;
}

size_t trilha_store_url_password_at(trilha_text url) {
  static const char *const keys[] = {"password", "pwd", "psw", "sslpassword", "oauth_client_secret", NULL};
  size_t at = find_key(url, keys);
  return at > url.size ? url.size : at;
}

size_t trilha_store_url_scheme_size(trilha_text trimmed) {
  size_t start = starts_with(trimmed, "jdbc:") ? strlen("jdbc:") : 0;
  for (size_t i = start; i < trimmed.size; i++) {
    char c = trimmed.data[i];
    if (c == ':' && i > start) return i + 1;
    if (!is_letter(c) && (i == start || (!is_digit(c) && !is_in("+-_", c)))) break;
  }
  return 0;
}

static bool scheme_is(trilha_text trimmed, const char *name) {
  if (starts_with(trimmed, "jdbc:")) trimmed = from(trimmed, strlen("jdbc:"));
  return starts_with(trimmed, name) && trimmed.size > strlen(name) && is_in(":+", trimmed.data[strlen(name)]);
}

static trilha_store_kind kind_by_scheme(trilha_text trimmed) {
  if (trilha_store_url_scheme_size(trimmed) == 0) return TRILHA_STORE_KIND_UNKNOWN;
  if (scheme_is(trimmed, "postgresql") || scheme_is(trimmed, "postgres")) return TRILHA_STORE_KIND_POSTGRES;
  if (scheme_is(trimmed, "sqlite") || scheme_is(trimmed, "sqlite3") || scheme_is(trimmed, "file"))
    return TRILHA_STORE_KIND_SQLITE;
  return TRILHA_STORE_KIND_UNKNOWN;
}

static const char *const file_keys[] = {"data source", "datasource", "filename", NULL}; /* Microsoft.Data.Sqlite's */

/* `NAME=` is an assignment, and not the first parameter, when a URL or one quoted text follows it, or .NET names it. */
static trilha_text without_assignment(trilha_text text) {
  size_t end = 0;
  while (end < text.size && (is_letter(text.data[end]) || is_digit(text.data[end]) || text.data[end] == '_')) end++;
  trilha_text rest = without_space(from(text, end));
  if (end == 0 || rest.size == 0 || rest.data[0] != '=') return text;
  rest = without_space(from(rest, 1));
  if (starts_with(text, "password=") || starts_with(text, "pwd=")) return text; /* whatever its value looks like */
  if (starts_with(text, "ConnectionStrings__")) return rest;
  if (starts_with(rest, "file:") && trilha_text_find(rest, ';') != NULL && find_key(text, file_keys) <= text.size)
    return text;
  trilha_text inner = without_quotes(rest);
  bool one_quoted_text = inner.size < rest.size && trilha_text_find(inner, rest.data[0]) == NULL;
  if (one_quoted_text && (trilha_text_find(inner, '=') != NULL || trilha_store_url_scheme_size(inner) > 0)) return rest;
  size_t scheme = trilha_store_url_scheme_size(inner);
  bool is_url = kind_by_scheme(inner) == TRILHA_STORE_KIND_SQLITE || starts_with(from(inner, scheme), "//");
  return scheme > 0 && is_url ? rest : text;
}

trilha_text trilha_store_url_trim(trilha_text url) {
  if (starts_with(url, "\xEF\xBB\xBF")) url = from(url, 3);
  url = without_space(url);
  if (starts_with(url, "export ")) url = without_space(from(url, strlen("export ")));
  url = starts_with(url, "psql ") ? without_space(from(url, strlen("psql "))) : without_assignment(url);
  return without_quotes(url);
}

trilha_store_kind trilha_store_url_kind(trilha_text url) {
  static const char *const keys[] = {"host", "hostaddr", "server", "dbname", "database", "service", NULL};
  url = trilha_store_url_trim(url);
  if (trilha_store_url_scheme_size(url) > 0) return kind_by_scheme(url);
  if (url.size == 0 || !is_letter(url.data[0])) return TRILHA_STORE_KIND_UNKNOWN;
  if (find_key(url, keys) <= url.size) return TRILHA_STORE_KIND_POSTGRES;
  return find_key(url, file_keys) <= url.size ? TRILHA_STORE_KIND_SQLITE : TRILHA_STORE_KIND_UNKNOWN;
}

const char *trilha_store_url_kind_name(trilha_text url) {
  trilha_store_kind kind = trilha_store_url_kind(url);
  if (kind == TRILHA_STORE_KIND_UNKNOWN) return "";
  return kind == TRILHA_STORE_KIND_SQLITE ? "sqlite" : "postgresql";
}

trilha_status trilha_store_url_refuse(trilha_text url, const char *subject, trilha_error *err) {
  static const char forms[] = "must be given as sqlite:PATH or postgresql://USER@HOST:PORT/DATABASE";
  url = trilha_store_url_trim(url);
  size_t scheme = trilha_store_url_scheme_size(url);
  if (scheme > 0 && scheme <= SCHEME_SHOWN_BYTES && starts_with(from(url, scheme), "//"))
    return trilha_error_set(err, TRILHA_USAGE, "STORE_URL_INVALID", "%s %s: the scheme '%.*s' is not supported",
                            subject, forms, (int)scheme - 1, url.data);
  const char *cause = "";
  if (url.size > 0 && url.data[0] == '$') cause = ": it is a variable that was not expanded";
  if (url.size > 0 && is_in("\"'`", url.data[0])) cause = ": it starts with a quote but does not end with it";
  return trilha_error_set(err, TRILHA_USAGE, "STORE_URL_INVALID", "%s %s%s", subject, forms, cause);
}
