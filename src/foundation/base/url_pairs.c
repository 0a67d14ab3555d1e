/* base/url_pairs: splits a connection string into names and values.
 *
 * A password with an unescaped character can be misread as a port, a host or a parameter, and would then show in an
 * error or be sent to another machine. So a string with two possible readings is refused, and no message repeats any of
 * it. */
#include "base/url_pairs.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/store_url.h"

trilha_status trilha_url_refuse(trilha_error *err, const char *format, ...) {
  char cause[TRILHA_ERROR_TEXT_MAX];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(cause, sizeof cause, format, arguments);
  va_end(arguments);
  return trilha_error_set(err, TRILHA_USAGE, "STORE_URL_INVALID", "the store's URL is malformed: %s", cause);
}

static size_t index_of(trilha_text text, const char *set) {
  size_t i = 0;
  while (i < text.size && strchr(set, text.data[i]) == NULL) i++;
  return i;
}

static size_t last_index_of(trilha_text text, char c) {
  for (size_t i = text.size; i > 0; i--)
    if (text.data[i - 1] == c) return i - 1;
  return text.size;
}

static bool contains(trilha_text text, const char *set) {
  return index_of(text, set) < text.size;
}

static trilha_text before(trilha_text text, size_t end) {
  return (trilha_text){text.data, end};
}

/* What follows the separator at `at`; empty when there is none. */
static trilha_text after(trilha_text text, size_t at) {
  return at < text.size ? (trilha_text){text.data + at + 1, text.size - at - 1} : (trilha_text){"", 0};
}

static const char spaces[] = " \t\r\n\f\v";

static trilha_text skip(trilha_text text, const char *set) {
  while (text.size > 0 && strchr(set, text.data[0]) != NULL) text = after(text, 0);
  return text;
}

static trilha_text trimmed(trilha_text text) {
  text = skip(text, spaces);
  while (text.size > 0 && strchr(spaces, text.data[text.size - 1]) != NULL) text.size--;
  return text;
}

static void add_terminated(trilha_url_pairs *pairs, trilha_text text) {
  trilha_buffer_add_text(&pairs->texts, text);
  trilha_buffer_add_char(&pairs->texts, '\0');
}

/* --- URLs --------------------------------------------------------------------------------------------------------- */

/* The byte that the escape at `i` stands for; 0: it is no valid escape. */
static char escaped_at(trilha_text text, size_t i) {
  char digits[3] = {0};
  if (i + 2 < text.size) memcpy(digits, text.data + i + 1, 2);
  if (strspn(digits, "0123456789abcdefABCDEF") != 2) return '\0';
  return (char)strtol(digits, NULL, 16);
}

static bool escapes_are_valid(trilha_text text) {
  for (size_t i = 0; i < text.size; i++)
    if (text.data[i] == '%' && escaped_at(text, i) == '\0') return false;
  return true;
}

static void add_decoded(trilha_buffer *out, trilha_text text) {
  for (size_t i = 0; i < text.size; i++) {
    if (text.data[i] == '%') {
      trilha_buffer_add_char(out, escaped_at(text, i));
      i += 2;
    } else {
      trilha_buffer_add_char(out, text.data[i]);
    }
  }
}

/* A password with a stray '%' was evidently not percent-encoded, and is taken as it stands. */
static trilha_status add_encoded(trilha_url_pairs *pairs, trilha_text name, trilha_text value, const char *part,
                                 trilha_error *err) {
  bool encoded = escapes_are_valid(value);
  if (!escapes_are_valid(name) || (!encoded && !trilha_text_is(name, "password")))
    return trilha_url_refuse(err, "'%%' in %s must be followed by two hexadecimal digits other than 00", part);
  add_decoded(&pairs->texts, name);
  trilha_buffer_add_char(&pairs->texts, '\0');
  if (encoded)
    add_decoded(&pairs->texts, value);
  else
    trilha_buffer_add_text(&pairs->texts, value);
  trilha_buffer_add_char(&pairs->texts, '\0');
  return TRILHA_OK;
}

/* "host", "host:port" or "[v6]:port". False: anything else. */
static bool split_host(trilha_text host, trilha_text *ret_name, trilha_text *ret_port) {
  size_t colon = index_of(host, ":");
  *ret_name = before(host, colon);
  if (host.size > 0 && host.data[0] == '[') {
    size_t bracket = index_of(host, "]");
    if (bracket == host.size || (bracket + 1 < host.size && host.data[bracket + 1] != ':')) return false;
    *ret_name = after(before(host, bracket), 0);
    colon = bracket + 1;
  }
  *ret_port = after(host, colon);
  return skip(*ret_port, "0123456789").size == 0;
}

static bool hosts_are_valid(trilha_text hosts) {
  trilha_text name, port;
  for (; hosts.size > 0; hosts = after(hosts, index_of(hosts, ",")))
    if (!split_host(before(hosts, index_of(hosts, ",")), &name, &port)) return false;
  return true;
}

trilha_status trilha_url_split_hosts(trilha_text hosts, const char *port, trilha_buffer *names, trilha_buffer *ports,
                                     trilha_error *err) {
  for (;;) {
    size_t comma = index_of(hosts, ",");
    trilha_text name, own_port;
    if (!split_host(trimmed(before(hosts, comma)), &name, &own_port))
      return trilha_url_refuse(err, "a port is not a number (an IPv6 address needs [brackets])");
    trilha_buffer_add_text(names, name);
    trilha_buffer_add_text(ports, own_port.size > 0 ? own_port : trilha_text_of(port));
    if (comma == hosts.size) break;
    trilha_buffer_add_char(names, ',');
    trilha_buffer_add_char(ports, ',');
    hosts = after(hosts, comma);
  }
  trilha_status status = trilha_buffer_check(names, err);
  return status == TRILHA_OK ? trilha_buffer_check(ports, err) : status;
}

static trilha_status add_part(trilha_url_pairs *pairs, const char *name, trilha_text value, const char *part,
                              trilha_error *err) {
  return value.size == 0 ? TRILHA_OK : add_encoded(pairs, trilha_text_of(name), value, part, err);
}

static trilha_status add_hosts(trilha_url_pairs *pairs, trilha_text hosts, trilha_error *err) {
  TRILHA_BUFFER_SCOPED names = {0}, ports = {0};
  trilha_status status = trilha_url_split_hosts(hosts, "", &names, &ports, err);
  if (status == TRILHA_OK) status = add_part(pairs, "host", trilha_buffer_text(&names), "the host", err);
  return status == TRILHA_OK ? add_part(pairs, "port", trilha_buffer_text(&ports), "the port", err) : status;
}

static trilha_status add_query(trilha_url_pairs *pairs, trilha_text query, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (; status == TRILHA_OK && query.size > 0; query = after(query, index_of(query, "&"))) {
    trilha_text parameter = before(query, index_of(query, "&"));
    size_t equals = index_of(parameter, "=");
    if (parameter.size == 0) continue;
    if (equals == parameter.size && !trilha_text_is(parameter, "ssl"))
      return trilha_url_refuse(err, "a parameter after '?' has no '='; write '&' in a value as %%26");
    status = add_encoded(pairs, before(parameter, equals), after(parameter, equals), "a parameter", err);
  }
  return status;
}

/* Whether every '@' in the path and query is in a value where people leave it unescaped. */
static bool at_signs_are_in_values(trilha_text tail) {
  size_t question = index_of(tail, "?");
  if (contains(before(tail, question), "@")) return false;
  for (trilha_text query = after(tail, question); query.size > 0; query = after(query, index_of(query, "&"))) {
    trilha_text parameter = before(query, index_of(query, "&")), name = before(parameter, index_of(parameter, "="));
    if (contains(parameter, "@") && !trilha_text_is(name, "user") && !trilha_text_is(name, "password") &&
        !trilha_text_is(name, "application_name"))
      return false;
  }
  return true;
}

/* Finds the '@' that ends the user information; *ret_at is rest.size when there is none. False: two readings. */
static bool find_user_end(trilha_text rest, size_t *ret_at) {
  size_t end = index_of(rest, "/?"), at = last_index_of(before(rest, end), '@');
  const trilha_text tail = {rest.data + end, rest.size - end};
  *ret_at = at < end ? at : rest.size;
  if (!contains(tail, "@")) return true;
  if (hosts_are_valid(at < end ? after(before(rest, end), at) : before(rest, end))) return at_signs_are_in_values(tail);
  /* What stands before the first '/' or '?' cannot be a host list, so that character belongs to the password. */
  *ret_at = index_of(rest, "@");
  return *ret_at == last_index_of(rest, '@');
}

static trilha_status split_url(trilha_text rest, trilha_url_pairs *pairs, trilha_error *err) {
  size_t at = 0;
  if (!find_user_end(rest, &at))
    return trilha_url_refuse(err,
                             "it is unclear where the password ends; write '/', '?' and '@' in a user name, "
                             "password, database or parameter as %%2F, %%3F and %%40");
  trilha_status status = TRILHA_OK;
  if (at < rest.size) {
    trilha_text user = before(rest, at);
    size_t colon = index_of(user, ":");
    status = add_part(pairs, "user", before(user, colon), "the user name", err);
    if (status == TRILHA_OK) status = add_part(pairs, "password", after(user, colon), "the password", err);
    rest = after(rest, at);
  }
  size_t question = index_of(rest, "?");
  trilha_text place = before(rest, question);
  size_t slash = index_of(place, "/");
  add_terminated(pairs, TRILHA_TEXT("")); /* an empty pair: what follows cannot be the rest of that password */
  add_terminated(pairs, TRILHA_TEXT(""));
  if (status == TRILHA_OK) status = add_hosts(pairs, before(place, slash), err);
  if (status == TRILHA_OK) status = add_part(pairs, "dbname", after(place, slash), "the database name", err);
  return status == TRILHA_OK ? add_query(pairs, after(rest, question), err) : status;
}

/* --- lists of pairs ----------------------------------------------------------------------------------------------- */

/* libpq's value: quoted with ' or ended by white space; a backslash escapes. False: the quote is not closed. */
static bool take_libpq_value(trilha_text *text, trilha_buffer *out) {
  bool quoted = text->size > 0 && text->data[0] == '\'';
  size_t i = quoted ? 1 : 0;
  for (; i < text->size && strchr(quoted ? "'" : spaces, text->data[i]) == NULL; i++) {
    if (text->data[i] == '\\' && i + 1 < text->size) i++;
    trilha_buffer_add_char(out, text->data[i]);
  }
  bool complete = !quoted || i < text->size;
  *text = after(*text, i);
  return complete;
}

/* .NET's value: quoted with ' or ", which is doubled inside, or ended by ';'. */
static bool take_dotnet_value(trilha_text *text, trilha_buffer *out) {
  if (text->size == 0 || (text->data[0] != '\'' && text->data[0] != '"')) {
    size_t end = index_of(*text, ";");
    trilha_buffer_add_text(out, trimmed(before(*text, end)));
    *text = after(*text, end);
    return true;
  }
  const char quote = text->data[0];
  for (size_t i = 1; i < text->size; i++) {
    if (text->data[i] == quote && (i + 1 == text->size || text->data[i + 1] != quote)) {
      *text = after(*text, i);
      return true;
    }
    if (text->data[i] == quote) i++;
    trilha_buffer_add_char(out, text->data[i]);
  }
  return false;
}

static bool host_follows_semicolon(trilha_text text) {
  while (contains(text, ";")) {
    text = after(text, index_of(text, ";"));
    const trilha_text name = trimmed(before(text, index_of(text, "=;")));
    if (name.size == strlen("host") && strncasecmp(name.data, "host", name.size) == 0) return true;
    if (name.size == strlen("server") && strncasecmp(name.data, "server", name.size) == 0) return true;
  }
  return false;
}

/* Npgsql's if the first name has a space in it or the first value ends with ';'. An '=' before that ';' usually belongs
 * to libpq's next pair. With a capitalised name or a later ";Host" it belongs to the value, if that is one word or a
 * list of options. */
static bool uses_semicolons(trilha_text text) {
  size_t equals = index_of(text, "=");
  if (contains(trimmed(before(text, equals)), " ")) return true;
  trilha_text value = skip(after(text, equals), spaces);
  const size_t end = index_of(value, ";");
  if (end == value.size) return false;
  const bool looks_dotnet = (text.data[0] >= 'A' && text.data[0] <= 'Z') || host_follows_semicolon(text);
  if (value.data[0] == '\'') {
    TRILHA_BUFFER_SCOPED first = {0};
    const bool closed = take_dotnet_value(&value, &first);
    if (first.data != NULL) explicit_bzero(first.data, first.size);
    value = skip(value, spaces);
    return looks_dotnet && closed && value.size > 0 && value.data[0] == ';';
  }
  if (!contains(before(value, end), "=")) return true;
  return looks_dotnet && (!contains(before(value, end), spaces) || strchr("-\"", value.data[0]) != NULL);
}

static trilha_status split_pairs(trilha_text text, bool dotnet, trilha_url_pairs *pairs, trilha_error *err) {
  const char *separators = dotnet ? "; \t\r\n" : spaces;
  if (dotnet) pairs->dialect = TRILHA_URL_DIALECT_DOTNET;
  for (size_t number = 1; text.size > 0; number++, text = skip(text, separators)) {
    size_t equals = index_of(text, "=");
    trilha_text name = trimmed(before(text, equals));
    if (equals == text.size || name.size == 0 || contains(name, dotnet ? ";" : spaces))
      return trilha_url_refuse(err, "parameter %zu is not NAME=VALUE; put a value with %s in single quotes", number,
                               dotnet ? "a ';'" : "a space");
    add_terminated(pairs, name);
    text = skip(after(text, equals), spaces);
    if (!(dotnet ? take_dotnet_value(&text, &pairs->texts) : take_libpq_value(&text, &pairs->texts)))
      return trilha_url_refuse(err, "the quote in parameter %zu is not closed", number);
    trilha_buffer_add_char(&pairs->texts, '\0');
  }
  return TRILHA_OK;
}

trilha_status trilha_url_split(trilha_text url, trilha_url_pairs *pairs, trilha_error *err) {
  if (trilha_text_find(url, '\0') != NULL) return trilha_url_refuse(err, "it contains a NUL");
  if (trilha_store_url_kind(url) != TRILHA_STORE_KIND_POSTGRES)
    return trilha_url_refuse(err, "it must begin with postgresql://");
  url = trilha_store_url_trim(url);
  size_t scheme = trilha_store_url_scheme_size(url);
  if (scheme > 0 && (url.size < scheme + 2 || memcmp(url.data + scheme, "//", 2) != 0))
    return trilha_url_refuse(err, "it must begin with postgresql://");
  if (scheme > 0 && strncasecmp(url.data, "jdbc:", strlen("jdbc:")) == 0) pairs->dialect = TRILHA_URL_DIALECT_JDBC;
  trilha_status status =
      scheme > 0 ? split_url(after(url, scheme + 1), pairs, err) : split_pairs(url, uses_semicolons(url), pairs, err);
  return status == TRILHA_OK ? trilha_buffer_check(&pairs->texts, err) : status;
}

trilha_status trilha_url_split_dotnet(trilha_text list, trilha_url_pairs *pairs, trilha_error *err) {
  if (trilha_text_find(list, '\0') != NULL) return trilha_url_refuse(err, "it contains a NUL");
  const trilha_status status = split_pairs(list, true, pairs, err);
  return status == TRILHA_OK ? trilha_buffer_check(&pairs->texts, err) : status;
}

void trilha_url_pairs_done(trilha_url_pairs *pairs) {
  if (pairs->texts.data != NULL) explicit_bzero(pairs->texts.data, pairs->texts.size);
  trilha_buffer_done(&pairs->texts);
}

/* --- reading the pairs -------------------------------------------------------------------------------------------- */

bool trilha_url_next_pair(const trilha_url_pairs *pairs, trilha_url_pair *pair) {
  const size_t at = pair->value == NULL ? 0 : (size_t)(pair->value - pairs->texts.data) + strlen(pair->value) + 1;
  if (at >= pairs->texts.size) return false;
  pair->name = pairs->texts.data + at;
  pair->value = pair->name + strlen(pair->name) + 1;
  return true;
}

static char folded(char c) {
  if (c >= 'A' && c <= 'Z') return (char)(c - 'A' + 'a');
  return c;
}

bool trilha_url_alike(const char *a, const char *b) {
  for (;; a++, b++) {
    a += strspn(a, " _-");
    b += strspn(b, " _-");
    if (folded(*a) != folded(*b)) return false;
    if (*a == '\0') return true;
  }
}

bool trilha_url_is_among(const char *word, const char *const *words) {
  while (*words != NULL && !trilha_url_alike(*words, word)) words++;
  return *words != NULL;
}

bool trilha_url_is_password(const char *name) {
  static const char *const names[] = {"password", "pwd", "psw", NULL};
  return trilha_url_is_among(name, names);
}
