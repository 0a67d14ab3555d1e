/* seal/merge: puts opened values back into a stored payload. Redaction leaves the parent of every sealed value in the
 * payload and keeps the positions in arrays, so each value replaces a stored one or is a new member of an object. */
#include <stdlib.h>

#include "seal/seal_internal.h"

enum { DEPTH_MAX = 256 }; /* of a payload that a store accepts */

typedef struct edit {
  const trilha_json_value *at; /* the value to replace, or the object that gets a member */
  trilha_text name;            /* the new member's, as a pointer token; absent: replace */
  trilha_text json;
} edit;

/* The item that was last looked up in an array. Pointers come in document order, so a long array is walked once. */
typedef struct bookmark {
  const trilha_json_value *array, *item;
  size_t index;
} bookmark;

typedef struct finder {
  const trilha_json_value *root;
  trilha_buffer *name;
  size_t marked; /* levels whose bookmarks are initialised */
  bookmark bookmarks[DEPTH_MAX];
} finder;

/* The member name of a pointer token, in `room` if it has escapes. */
static trilha_text unescape(trilha_text token, trilha_buffer *room) {
  if (trilha_text_find(token, '~') == NULL) return token;
  trilha_buffer_clear(room);
  for (size_t i = 0; i < token.size; i++) {
    char c = token.data[i];
    if (c == '~' && i + 1 < token.size) c = token.data[++i] == '1' ? '/' : '~';
    trilha_buffer_add_char(room, c);
  }
  return trilha_buffer_text(room);
}

static const trilha_json_value *find_item(bookmark *mark, const trilha_json_value *array, trilha_text token) {
  size_t index = 0;
  for (size_t i = 0; i < token.size && index < array->size; i++) index = index * 10 + (size_t)(token.data[i] - '0');
  if (index >= array->size) return NULL;
  if (mark->array != array || mark->index > index) *mark = (bookmark){array, array + 1, 0};
  for (; mark->index < index; mark->index++) mark->item = trilha_json_next(mark->item);
  return mark->item;
}

/* False when the payload has no place for the value. */
static bool locate(finder *f, const trilha_opened_value *value, edit *ret_edit) {
  const char *at = value->pointer.data, *end = at + value->pointer.size;
  *ret_edit = (edit){.at = f->root, .json = value->json};
  for (size_t level = 0; at < end; level++) {
    const trilha_json_value *parent = ret_edit->at;
    const char *slash = memchr(at + 1, '/', (size_t)(end - at - 1));
    const trilha_text token = {at + 1, (size_t)((slash == NULL ? end : slash) - at - 1)};
    at = token.data + token.size;
    if (level == DEPTH_MAX || parent->type < TRILHA_JSON_ARRAY) return false;
    if (level == f->marked) f->bookmarks[f->marked++] = (bookmark){0};
    const trilha_json_value *child = parent->type == TRILHA_JSON_ARRAY
                                         ? find_item(&f->bookmarks[level], parent, token)
                                         : trilha_json_member_text(parent, unescape(token, f->name));
    if (child == NULL) {
      ret_edit->name = token;
      return at == end && parent->type == TRILHA_JSON_OBJECT;
    }
    ret_edit->at = child;
  }
  return true;
}

/* By position, and then in the order of sealing. */
static int compare_edits(const void *a, const void *b) {
  const edit *x = a, *y = b;
  if (x->at != y->at) return x->at < y->at ? -1 : 1;
  return (x->json.data > y->json.data) - (x->json.data < y->json.data);
}

typedef struct writer {
  trilha_buffer *out, *name;
  const edit *next, *end;
} writer;

/* Recurses only along the pointers, which locate() limits to DEPTH_MAX steps. */
static void write_value(writer *w, const trilha_json_value *value) {
  const trilha_json_value *end = trilha_json_next(value);
  if (w->next == w->end || w->next->at >= end) {
    trilha_json_write(w->out, value);
    return;
  }
  if (w->next->at == value && w->next->name.data == NULL) {
    trilha_buffer_add_text(w->out, w->next->json);
    while (w->next != w->end && w->next->at < end) w->next++;
    return;
  }
  const edit *added = w->next;
  while (w->next != w->end && w->next->at == value) w->next++;
  const edit *added_end = w->next;
  const bool object = value->type == TRILHA_JSON_OBJECT;
  trilha_buffer_add_char(w->out, object ? '{' : '[');
  for (const trilha_json_value *at = value + 1; at < end; at = trilha_json_next(at)) {
    if (at != value + 1) trilha_buffer_add_char(w->out, ',');
    if (object) {
      trilha_json_write(w->out, at++);
      trilha_buffer_add_char(w->out, ':');
    }
    write_value(w, at);
  }
  for (bool first = value->size == 0; added != added_end; added++, first = false) {
    if (!first) trilha_buffer_add_char(w->out, ',');
    trilha_json_write_string(w->out, unescape(added->name, w->name));
    trilha_buffer_add_char(w->out, ':');
    trilha_buffer_add_text(w->out, added->json);
  }
  trilha_buffer_add_char(w->out, object ? '}' : ']');
}

trilha_status trilha_sealed_merge(trilha_seal_scratch *scratch, trilha_text payload, trilha_error *err) {
  const trilha_opened_value *values = TRILHA_ITEMS(const trilha_opened_value, &scratch->values);
  const size_t count = TRILHA_ITEM_COUNT(trilha_opened_value, &scratch->values);
  const trilha_json_document *document = NULL;
  trilha_status status = scratch->reader == NULL ? trilha_json_reader_new(&scratch->reader, err) : TRILHA_OK;
  if (status != TRILHA_OK) return status;
  status = trilha_json_read(scratch->reader, payload, &TRILHA_JSON_LIMITS, NULL, &document, NULL, NULL);
  if (status != TRILHA_OK) return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : trilha_sealed_invalid(err);
  trilha_buffer_clear(&scratch->edits);
  trilha_buffer_clear(&scratch->text);
  trilha_buffer_clear(&scratch->associated);
  /* With room for the longest name, unescape() cannot fail. */
  if (!trilha_buffer_reserve(&scratch->edits, (count + 1) * sizeof(edit)) ||
      !trilha_buffer_reserve(&scratch->associated, scratch->bytes.size))
    return trilha_error_no_memory(err);
  edit *edits = TRILHA_ITEMS(edit, &scratch->edits);
  finder f;
  f.root = document->values;
  f.name = &scratch->associated;
  f.marked = 0;
  bool sorted = true;
  for (size_t i = 0; i < count; i++) {
    if (!locate(&f, &values[i], &edits[i])) return trilha_sealed_invalid(err);
    sorted = sorted && (i == 0 || edits[i - 1].at <= edits[i].at);
  }
  if (!sorted) qsort(edits, count, sizeof *edits, compare_edits);
  writer w = {.out = &scratch->text, .name = &scratch->associated, .next = edits, .end = edits + count};
  write_value(&w, document->values);
  return trilha_buffer_check(&scratch->text, err);
}
