/* search/conditions: parses FIELD=VALUE. A malformed condition may be a bare value, so no error quotes one. */
#include "json/number.h"
#include "search/search_internal.h"

bool trilha_search_text_valid(trilha_text text) {
  return text.size == 0 ||
         (text.data != NULL && trilha_utf8_valid(text.data, text.size) && trilha_text_find(text, '\0') == NULL);
}

static trilha_status refuse(const trilha_conditions *all, const char *why, trilha_error *err) {
  return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "condition %zu %s", all->count + 1, why);
}

trilha_status trilha_search_value_add(trilha_arena *arena, trilha_search_value **list, trilha_json_type type,
                                      trilha_text text, trilha_error *err) {
  trilha_search_value *value = trilha_arena_alloc(arena, sizeof *value);
  const char *copy = trilha_arena_copy(arena, text);
  if (value == NULL || copy == NULL) return trilha_error_no_memory(err);
  *value = (trilha_search_value){*list, {.type = (uint8_t)type, .size = (uint32_t)text.size, .u.text = copy}};
  *list = value;
  return TRILHA_OK;
}

static trilha_status parse_field(trilha_conditions *all, trilha_condition *c, trilha_text text, trilha_error *err) {
  char *out = trilha_arena_alloc(&all->arena, text.size), *name = out;
  if (out == NULL) return trilha_error_no_memory(err);
  for (size_t at = 0; at < text.size; at++) {
    if (text.data[at] == '\\' && at + 1 < text.size) {
      *out++ = text.data[++at];
    } else if (text.data[at] != '.' && text.data[at] != '=') {
      *out++ = text.data[at];
    } else {
      if (out == name) return refuse(all, "has an empty field name; write FIELD=VALUE, as in cliente.id=42", err);
      if (c->name_count == TRILHA_SEARCH_NAMES_MAX) return refuse(all, "has a field more than 16 levels deep", err);
      c->names[c->name_count++] = (trilha_text){name, (size_t)(out - name)};
      name = out;
      c->field = (trilha_text){text.data, at};
      if (text.data[at] == '=') return TRILHA_OK;
    }
  }
  return refuse(all, "has no '='; write FIELD=VALUE, as in cliente.id=42", err);
}

/* These would be read as part of a name, and silently match nothing. */
static bool has_unsupported_syntax(trilha_text field) {
  for (size_t at = 0; at < field.size; at++) {
    const char c = field.data[at];
    if (c == '\\')
      at++;
    else if (c == '[' || (at + 1 == field.size && strchr("!<>~ ", c) != NULL))
      return true;
  }
  return false;
}

/* A number too long to be stored, such as the id 12e45678, can only be a string. */
static trilha_status add_number(trilha_conditions *all, trilha_condition *c, trilha_text spelled, trilha_error *err) {
  TRILHA_BUFFER_SCOPED canonical = {0};
  trilha_status status = trilha_number_write_canonical(&canonical, spelled, NULL);
  if (status == TRILHA_NO_MEMORY || canonical.failed != TRILHA_OK) return trilha_error_no_memory(err);
  if (status != TRILHA_OK) return TRILHA_OK;
  return trilha_search_value_add(&all->arena, &c->values, TRILHA_JSON_NUMBER, trilha_buffer_text(&canonical), err);
}

static trilha_status parse_value(trilha_conditions *all, trilha_condition *c, trilha_text text, trilha_error *err) {
  const trilha_json_document *document = NULL;
  trilha_status status = trilha_json_read(all->reader, text, &TRILHA_JSON_LIMITS, NULL, &document, NULL, NULL);
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  const bool padded = text.size > 0 && (text.data[0] == ' ' || text.data[text.size - 1] == ' ');
  const trilha_json_value *spelled = status == TRILHA_OK && !padded ? document->values : NULL;
  if (spelled != NULL && spelled->type == TRILHA_JSON_STRING) text = trilha_json_text(spelled);
  if (!trilha_search_text_valid(text)) return refuse(all, "must not contain U+0000", err);
  status = trilha_search_value_add(&all->arena, &c->values, TRILHA_JSON_STRING, text, err);
  if (status != TRILHA_OK || spelled == NULL || spelled->type > TRILHA_JSON_NUMBER) return status;
  if (spelled->type == TRILHA_JSON_NUMBER) return add_number(all, c, trilha_json_text(spelled), err);
  return trilha_search_value_add(&all->arena, &c->values, (trilha_json_type)spelled->type, TRILHA_TEXT(""), err);
}

static trilha_status parse_one(trilha_conditions *all, trilha_text text, trilha_error *err) {
  trilha_condition *c = &all->items[all->count];
  if (text.size > TRILHA_SEARCH_CONDITION_BYTES_MAX) return refuse(all, "is longer than 16384 bytes", err);
  if (!trilha_search_text_valid(text)) return refuse(all, "must be UTF-8 without U+0000", err);
  const trilha_status status = parse_field(all, c, text, err);
  if (status != TRILHA_OK) return status;
  if (has_unsupported_syntax(c->field))
    return refuse(all,
                  "must be FIELD=VALUE, with no other operator, no space before '=' and no array index "
                  "(itens.sku=A matches any item); put a backslash before such a character in a name",
                  err);
  const size_t skipped = c->field.size + 1;
  return parse_value(all, c, (trilha_text){text.data + skipped, text.size - skipped}, err);
}

trilha_status trilha_conditions_parse(trilha_conditions *all, const trilha_text *texts, size_t count,
                                      trilha_error *err) {
  if (texts == NULL || count == 0 || count > TRILHA_SEARCH_CONDITIONS_MAX)
    return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "a search needs 1 to %d conditions FIELD=VALUE",
                            TRILHA_SEARCH_CONDITIONS_MAX);
  trilha_status status = trilha_json_reader_new(&all->reader, err);
  for (; status == TRILHA_OK && all->count < count; all->count++) status = parse_one(all, texts[all->count], err);
  return status;
}

void trilha_conditions_done(trilha_conditions *all) {
  trilha_json_reader_free(all->reader);
  trilha_arena_done(&all->arena);
}
