/* search/match: the conditions as PostgreSQL evaluates them, and the same in C for SQLite and the archive. Change both
 * together. They follow the lax mode of SQL/JSON paths, which unwraps one level of arrays at each step. */
#include "json/number.h"
#include "search/search_internal.h"

static void write_comparison(const trilha_condition *c, const trilha_json_value *leaf, trilha_buffer *out) {
  trilha_buffer_add_char(out, '$');
  for (size_t i = 0; i < c->name_count; i++) {
    trilha_buffer_add_char(out, '.');
    trilha_json_write_string(out, c->names[i]);
  }
  trilha_buffer_add_string(out, " == ");
  if (leaf->type == TRILHA_JSON_STRING)
    trilha_json_write_string(out, trilha_json_text(leaf));
  else
    trilha_json_write(out, leaf);
}

void trilha_conditions_write_predicate(const trilha_conditions *all, trilha_buffer *out) {
  if (all->count == 0) trilha_buffer_add_string(out, "exists($)");
  for (size_t i = 0; i < all->count; i++) {
    trilha_buffer_add_string(out, i == 0 ? "lax (" : " && (");
    for (const trilha_search_value *value = all->items[i].values; value != NULL; value = value->next) {
      write_comparison(&all->items[i], &value->leaf, out);
      trilha_buffer_add_string(out, value->next != NULL ? " || " : ")");
    }
  }
}

static bool is_wanted(const trilha_condition *c, const trilha_json_value *found) {
  for (const trilha_search_value *value = c->values; value != NULL; value = value->next) {
    if (value->leaf.type != found->type) continue;
    if (found->type < TRILHA_JSON_NUMBER) return true;
    const trilha_text a = trilha_json_text(&value->leaf), b = trilha_json_text(found);
    if (found->type == TRILHA_JSON_NUMBER ? trilha_number_compare(a, b) == 0 : trilha_text_equal(a, b)) return true;
  }
  return false;
}

/* `depth` names lead to `value`. */
static bool holds(const trilha_condition *c, size_t depth, const trilha_json_value *value) {
  if (value == NULL) return false;
  const trilha_json_value *end = trilha_json_next(value);
  for (value += value->type == TRILHA_JSON_ARRAY; value < end; value = trilha_json_next(value))
    if (depth == c->name_count ? is_wanted(c, value)
                               : holds(c, depth + 1, trilha_json_member_text(value, c->names[depth])))
      return true;
  return false;
}

/* Plain SQL can store a text that is not JSON in SQLite. It has no fields. */
trilha_status trilha_conditions_match(void *conditions, trilha_text payload, bool *ret_matches, trilha_error *err) {
  const trilha_conditions *all = conditions;
  *ret_matches = true;
  if (all->count == 0) return TRILHA_OK;
  const trilha_json_document *document = NULL;
  const trilha_status status = trilha_json_read(all->reader, payload, &TRILHA_JSON_LIMITS, NULL, &document, NULL, NULL);
  if (status == TRILHA_NO_MEMORY) return trilha_error_no_memory(err);
  *ret_matches = status == TRILHA_OK;
  for (size_t i = 0; *ret_matches && i < all->count; i++) *ret_matches = holds(&all->items[i], 0, document->values);
  return TRILHA_OK;
}
