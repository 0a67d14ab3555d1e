/* json/object: writes JSON objects into a buffer.
 *
 * The writer keeps no state: it reads the buffer's last byte to decide whether a comma is needed. Check the buffer for
 * failure once, at the end. Member names must need no escaping. */
#ifndef TRILHA_JSON_OBJECT_H
#define TRILHA_JSON_OBJECT_H

#include <stdbool.h>

#include "base/text.h"

/* Starts an object: at the start of the buffer, as the next item of an array, or after trilha_json_put_name(). */
void trilha_json_open(trilha_buffer *out);
void trilha_json_close(trilha_buffer *out);

/* Writes one whole object with the members that `render(out, ...)` adds. */
#define TRILHA_JSON_PUT_OBJECT(out, render, ...) \
  (trilha_json_open(out), render(out, __VA_ARGS__), trilha_json_close(out))

/* Starts a member whose value the caller writes next. */
void trilha_json_put_name(trilha_buffer *out, const char *name);
/* Starts a member whose value is an array. */
void trilha_json_open_array(trilha_buffer *out, const char *name);
void trilha_json_close_array(trilha_buffer *out);
/* Writes a string value or array item. An absent text is null; a byte that is not UTF-8 becomes the text \xNN. */
void trilha_json_put_item(trilha_buffer *out, trilha_text text);

/* Each of these adds one member. An absent text and a NULL string are null. */
void trilha_json_put_text(trilha_buffer *out, const char *name, trilha_text text);
void trilha_json_put_string(trilha_buffer *out, const char *name, const char *string);
void trilha_json_put_bool(trilha_buffer *out, const char *name, bool value);
void trilha_json_put_number(trilha_buffer *out, const char *name, int64_t number);
/* A number below `least` stands for unknown or none, and is null. */
void trilha_json_put_optional(trilha_buffer *out, const char *name, int64_t number, int64_t least);
/* For ids and sequence numbers: written as a string, because JavaScript numbers lose digits above 2^53. */
void trilha_json_put_sequence(trilha_buffer *out, const char *name, int64_t number);
/* `json` must be valid JSON; it is copied unchanged. */
void trilha_json_put_raw(trilha_buffer *out, const char *name, trilha_text json);
void trilha_json_put_raw_item(trilha_buffer *out, trilha_text json);

#endif
