/* redaction/lookup: follows a field through a schema's explanation. */
#include "redaction/lookup.h"

#include "redaction/explain.h"
#include "redaction/position.h"
#include "redaction/redaction_internal.h"

typedef struct walk {
  trilha_field_lookup *lookup;
  const trilha_explanation *explanation;
  trilha_buffer pointer; /* as redact.c writes it into a token */
} walk;

/* Returns whether the field is a hashed leaf. */
static bool note_outcomes(walk *w, const trilha_schema_field *field, bool is_leaf) {
  bool stored = false, hashed = false;
  for (const trilha_outcome *o = field->outcomes; o != NULL; o = o->next) {
    if (strcmp(o->stored, "dropped") == 0 || strcmp(o->reason, "null") == 0) continue;
    stored = true;
    if (strcmp(o->stored, "hashed") == 0)
      hashed = is_leaf;
    else if (strcmp(o->stored, "fields") != 0 && (is_leaf || (o->types & TRILHA_TYPES_CONTAINER) != 0))
      w->lookup->readable = true;
  }
  if (!stored && field->name.data != NULL) w->lookup->dropped = true;
  return hashed;
}

/* `depth` names lead to `field`. The recursion is at most twice as deep as there are names. */
static trilha_status follow(walk *w, const trilha_schema_field *field, size_t depth, trilha_error *err) {
  const trilha_field_lookup *lookup = w->lookup;
  const trilha_schema_field *children = trilha_field_base(field)->children;
  const bool is_leaf = depth == lookup->name_count;
  const size_t size = w->pointer.size;
  trilha_status status = trilha_buffer_check(&w->pointer, err);
  if (status == TRILHA_OK && note_outcomes(w, field, is_leaf))
    status = lookup->hashed(lookup->user, trilha_buffer_text(&w->pointer), err);
  const trilha_schema_field *member = is_leaf ? NULL : trilha_field_member(w->explanation, field, lookup->names[depth]);
  for (const trilha_schema_field *child = children; status == TRILHA_OK && child != NULL; child = child->next) {
    if (child != member && (!child->is_item || field->is_item)) continue;
    trilha_buffer_add_char(&w->pointer, '/');
    trilha_json_pointer_add(&w->pointer, child == member ? lookup->names[depth] : TRILHA_TEXT("*"));
    status = follow(w, child, child == member ? depth + 1 : depth, err);
    w->pointer.size = size;
  }
  return status;
}

trilha_status trilha_look_up_field(const trilha_schema *schema, trilha_field_lookup *lookup, trilha_error *err) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_explanation explanation;
  walk w = {.lookup = lookup, .explanation = &explanation};
  trilha_status status = trilha_explain(schema, &arena, &explanation, err);
  if (status == TRILHA_OK) status = follow(&w, explanation.root, 0, err);
  trilha_buffer_done(&w.pointer);
  return status;
}

trilha_status trilha_look_up_tokens(const trilha_keyring *keyring, trilha_text tipo, trilha_text pointer,
                                    const trilha_json_value *leaf, trilha_lookup_visit visit, void *user,
                                    trilha_error *err) {
  TRILHA_BUFFER_SCOPED token = {0};
  trilha_token_work work;
  trilha_token_work_init(&work, tipo);
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < keyring->count; i++) {
    trilha_buffer_clear(&token);
    status = trilha_token_write(&work, &keyring->keys[i], pointer, leaf, (trilha_text){NULL, 0}, &token, err);
    if (status == TRILHA_OK) status = trilha_buffer_check(&token, err);
    if (status == TRILHA_OK) status = visit(user, trilha_buffer_text(&token), err);
  }
  trilha_token_work_done(&work);
  return status;
}

bool trilha_lookup_is_token(trilha_text text) {
  return trilha_token_is(text);
}
