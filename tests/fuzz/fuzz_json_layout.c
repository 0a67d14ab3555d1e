/* fuzz: JSON texts: a document's extents, flags and key numbers are right, and a fault lies within the text. */
#include <string.h>

#include "fuzz/fuzz.h"
#include "json/json.h"

static trilha_json_keys *some_keys(void) {
  const trilha_text names[] = {TRILHA_TEXT("a"), TRILHA_TEXT("b"), TRILHA_TEXT("canal"), TRILHA_TEXT(""),
                               TRILHA_TEXT("a name of more than sixteen bytes")};
  trilha_json_keys *keys = NULL;
  CHECK(trilha_json_keys_new(names, sizeof names / sizeof names[0], &keys, NULL) == TRILHA_OK);
  return keys;
}

/* A document is a tree that its extents describe: every container ends where its last child ends. */
static void check_layout(const trilha_json_document *d, const trilha_json_keys *keys) {
  for (size_t i = 0; i < d->count; i++) {
    const trilha_json_value *v = &d->values[i];
    if (v->type == TRILHA_JSON_STRING) {
      CHECK(trilha_utf8_valid(v->u.text, v->size));
      size_t length = trilha_utf8_length(v->u.text, v->size);
      CHECK(trilha_json_string_length(v) == length);
      CHECK(((v->flags & TRILHA_JSON_ASCII) != 0) == (length == v->size));
      CHECK(((v->flags & TRILHA_JSON_NUL) != 0) == (memchr(v->u.text, 0, v->size) != NULL));
    }
    if (v->type < TRILHA_JSON_ARRAY) continue;
    const trilha_json_value *child = v + 1, *end = trilha_json_next(v);
    CHECK(end <= d->values + d->count);
    for (uint32_t k = 0; k < v->size; k++) {
      if (v->type == TRILHA_JSON_OBJECT) {
        CHECK(child->type == TRILHA_JSON_STRING);
        CHECK(child->key == trilha_json_keys_find(keys, child->u.text, child->size));
        child++;
      }
      child = trilha_json_next(child);
    }
    CHECK(child == end);
  }
}

void trilha_fuzz(const char *data, size_t size) {
  trilha_json_keys *keys = some_keys();
  trilha_json_reader *reader = NULL;
  const trilha_json_document *document = NULL;
  trilha_json_fault fault = {0};
  CHECK(trilha_json_reader_new(&reader, NULL) == TRILHA_OK);
  trilha_status status = trilha_json_read(reader, (trilha_text){data, size}, NULL, keys, &document, &fault, NULL);
  CHECK((status == TRILHA_OK) == (document != NULL));
  if (status == TRILHA_OK)
    check_layout(document, keys);
  else
    CHECK(fault.offset <= size && fault.line >= 1 && fault.column >= 1);
  trilha_json_reader_free(reader);
  trilha_json_keys_free(keys);
}
