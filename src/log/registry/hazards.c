/* registry/hazards: a registered version is immutable, and what it has dropped is gone. So the warnings that stand for
 * a loss or a leak refuse a new version. Each has a spelling that says that the outcome is meant. */
#include "registry/hazards.h"

#include "base/error.h"

enum { POINTERS_SHOWN = 5, POINTER_BYTES_SHOWN = 100 };

static const struct {
  const char *reason, *text;
} HAZARDS[] = {
    {"no_rule",
     "no rule, so every event would lose the value; write \"x-redacao\": \"manter\" to keep it, \"hash\" or "
     "{\"selar\": ...} to protect it, or \"remover\" to drop it"},
    {"unlisted",
     "names that `properties` does not list would be dropped; give their object \"x-redacao\": "
     "{\"manter\": \"tudo\"} to keep them, or give them \"remover\""},
    {"conflict",
     "the subschemas have different rules, so the value would be dropped; give all of them the same "
     "\"x-redacao\""},
    {"leaf_rule",
     "the rule does not apply to an object or a list, which would be dropped; write \"x-redacao\": "
     "{\"manter\": \"tudo\"}, or give each leaf a rule, or give the field a scalar \"type\""},
    {"not_decimal",
     "a boolean cannot be rounded, and would be dropped; write \"x-redacao\": \"manter\" or \"remover\""},
    {"coordinate",
     "the two coordinates are not rounded alike, and would be dropped; give both the same "
     "\"x-redacao\": {\"arredondar\": N}, or both \"remover\""},
    {"partly_readable",
     "one branch protects the value, and another would store it readable; list the field in every "
     "branch with its \"x-redacao\""},
    {"malformed", "the rule or option is unknown, so its field would be dropped or the option ignored; correct it"},
    {"subject_kind",
     "another kind of person may have the same id, and one erasure would destroy the data of both; name "
     "the kind beside \"titular\" in each rule, such as \"categoria\": \"customer\""},
};

static size_t name_fields(const trilha_explanation *explanation, const char *reason, trilha_buffer *out) {
  size_t count = 0;
  for (const trilha_warning *w = explanation->warnings; w != NULL; w = w->next) {
    if (strcmp(w->reason, reason) != 0 || w->is_undeclared || count++ >= POINTERS_SHOWN) continue;
    size_t size = strnlen(w->pointer, POINTER_BYTES_SHOWN);
    while (size > 0 && ((unsigned char)w->pointer[size] & 0xc0) == 0x80) size--; /* a whole character */
    if (count > 1) trilha_buffer_add_string(out, ", ");
    trilha_json_write_string(out, size == 0 ? TRILHA_TEXT("/") : (trilha_text){w->pointer, size});
  }
  if (count > POINTERS_SHOWN) trilha_buffer_add_format(out, " and %zu more", count - POINTERS_SHOWN);
  return count;
}

trilha_status trilha_registry_refuse_hazards(const trilha_explanation *explanation, trilha_error *err) {
  TRILHA_BUFFER_SCOPED fields = {0};
  for (size_t i = 0; i < sizeof HAZARDS / sizeof HAZARDS[0]; i++) {
    if (name_fields(explanation, HAZARDS[i].reason, &fields) == 0) continue;
    if (fields.failed != TRILHA_OK) return trilha_error_no_memory(err);
    return trilha_error_set(err, TRILHA_INVALID, "EVENT_TYPE_UNSAFE", "%s: %s", fields.data, HAZARDS[i].text);
  }
  return TRILHA_OK;
}
