/* search/hashed: asks the registered types how they store each field, and turns clear values into tokens.
 *
 * A clear value stays in its condition, and so reaches the database, only if some type in the search stores the field
 * readable, or if no type hashes or drops it. */
#include "audit/audit.h"
#include "redaction/lookup.h"
#include "search/search_internal.h"

enum { FIELD_SHOWN_MAX = 80 };
#define SHOWN(text) \
  (int)trilha_utf8_boundary((text).data, (text).size < FIELD_SHOWN_MAX ? (text).size : FIELD_SHOWN_MAX), (text).data

typedef struct resolver {
  const trilha_searcher *searcher;
  const trilha_search *search;
  trilha_registered_types *types;
  trilha_keyring *loaded_keyring;
  trilha_arena *arena;
} resolver;

/* One condition. */
typedef struct field {
  resolver *r;
  trilha_condition *condition;
  const trilha_registry_type *type; /* the one being asked */
  trilha_search_value *tokens;
  size_t token_count;
} field;

static trilha_status add_token(void *user, trilha_text token, trilha_error *err) {
  field *f = user;
  for (const trilha_search_value *known = f->tokens; known != NULL; known = known->next)
    if (trilha_text_equal(trilha_json_text(&known->leaf), token)) return TRILHA_OK;
  if (++f->token_count > TRILHA_SEARCH_TOKENS_MAX)
    return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "too many types and keys hash %.*s; search one type",
                            SHOWN(f->condition->field));
  return trilha_search_value_add(f->r->arena, &f->tokens, TRILHA_JSON_STRING, token, err);
}

static trilha_status check_access(const field *f, trilha_error *err) {
  resolver *r = f->r;
  const trilha_text name = f->condition->field, tipo = f->type->tipo;
  if (!r->search->allow_hashed)
    return trilha_error_set(err, TRILHA_DENIED, "SEARCH_FORBIDDEN",
                            "%.*s hashes %.*s, and only an operator may search it by its clear value", SHOWN(tipo),
                            SHOWN(name));
  if (f->type->options.salt_subject.data != NULL)
    return trilha_error_set(err, TRILHA_USAGE, "SEARCH_FIELD_SALTED",
                            "%.*s hashes %.*s with a salt for each data subject, so a value has no single token; "
                            "search another type, or find a subject's events with `trilha subject report`",
                            SHOWN(tipo), SHOWN(name));
  if (r->searcher->keyring != NULL || r->loaded_keyring != NULL) return TRILHA_OK;
  if (r->search->keyring != NULL)
    return trilha_keyring_load(trilha_text_of(r->search->keyring), &r->loaded_keyring, err);
  return trilha_error_set(
      err, TRILHA_UNSUPPORTED, "SEARCH_KEYRING_MISSING",
      "%.*s hashes %.*s, so searching it needs the publishers' keyring: set `keyring`, or pass --keyring", SHOWN(tipo),
      SHOWN(name));
}

static trilha_status add_tokens(void *user, trilha_text pointer, trilha_error *err) {
  field *f = user;
  trilha_status status = check_access(f, err);
  const trilha_keyring *keyring = f->r->loaded_keyring != NULL ? f->r->loaded_keyring : f->r->searcher->keyring;
  for (const trilha_search_value *v = f->condition->values; status == TRILHA_OK && v != NULL; v = v->next)
    status = trilha_look_up_tokens(keyring, f->type->tipo, pointer, &v->leaf, add_token, f, err);
  return status;
}

/* Saves compiling every type: a schema that hashes or names the field says so in its text, or refers to another. */
static bool may_protect(const char *schema, const trilha_condition *c) {
  const size_t size = strlen(schema);
  for (size_t i = 0; i < c->name_count; i++)
    if (memmem(schema, size, c->names[i].data, c->names[i].size) != NULL) return true;
  return strstr(schema, "hash") != NULL || strstr(schema, "urn:trilha:") != NULL || strstr(schema, "\\u") != NULL;
}

/* A version that never accepted a publish is skipped. Only the registry knows that of a deprecated one. */
static trilha_status ask_version(field *f, const trilha_registered_type *version, trilha_field_lookup *lookup,
                                 trilha_error *err) {
  trilha_registry *registry = f->r->searcher->registry;
  const int64_t before_any_deprecation_us = 1;
  const trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_STATEMENT_MS);
  trilha_error cause = {0};
  trilha_status status =
      strcmp(version->status, "ativo") == 0
          ? trilha_registry_acquire_listed(registry, version, deadline, &f->type, &cause)
          : trilha_registry_acquire(registry, trilha_text_of(version->tipo), trilha_text_of(version->versao),
                                    before_any_deprecation_us, deadline, &f->type, &cause);
  if (status != TRILHA_OK) return status == TRILHA_INVALID ? TRILHA_OK : trilha_error_copy(err, &cause);
  status = trilha_look_up_field(f->type->schema, lookup, err);
  trilha_registry_release(registry, f->type);
  return status;
}

static trilha_status ask_versions(field *f, bool protecting, trilha_field_lookup *lookup, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < f->r->types->count && (protecting || !lookup->readable); i++) {
    const trilha_registered_type *version = &f->r->types->items[i];
    if (version->schema != NULL && may_protect(version->schema, f->condition) == protecting)
      status = ask_version(f, version, lookup, err);
  }
  return status;
}

static trilha_status resolve_one(resolver *r, trilha_condition *c, bool *ret_hashed, trilha_error *err) {
  const trilha_json_value *first = &c->values->leaf;
  if (first->type == TRILHA_JSON_STRING && trilha_lookup_is_token(trilha_json_text(first))) return TRILHA_OK;
  field f = {.r = r, .condition = c};
  trilha_field_lookup lookup = {.names = c->names, .name_count = c->name_count, .hashed = add_tokens, .user = &f};
  trilha_status status = ask_versions(&f, true, &lookup, err);
  if (status != TRILHA_OK || (f.tokens == NULL && !lookup.dropped)) return status;
  status = ask_versions(&f, false, &lookup, err);
  if (status != TRILHA_OK) return status;
  if (f.tokens == NULL && !lookup.readable)
    return trilha_error_set(err, TRILHA_USAGE, "SEARCH_FIELD_NOT_STORED",
                            "redaction removes or seals %.*s, so no stored payload has it; `trilha registry explain` "
                            "lists the fields that a type stores",
                            SHOWN(c->field));
  *ret_hashed = f.tokens != NULL;
  for (trilha_search_value *v = c->values, *next = NULL; v != NULL; v = next) {
    next = v->next;
    if (!lookup.readable && v->leaf.type != TRILHA_JSON_NULL) continue; /* null is never hashed */
    v->next = f.tokens;
    f.tokens = v;
  }
  c->values = f.tokens;
  return TRILHA_OK;
}

static trilha_status audit(const resolver *r, trilha_text fields, trilha_error *err) {
  const trilha_search *search = r->search;
  const trilha_audit_pair pairs[] = {
      {"tipo", search->tipo}, {"tenant", search->tenant_id}, {"reason", search->reason}, {"address", search->address}};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("hashed_field"),
                                    .entity_id = fields,
                                    .change_type = TRILHA_TEXT("Accessed"),
                                    .action = TRILHA_TEXT("trilha.hashed-field.searched"),
                                    .user = search->user,
                                    .pairs = pairs,
                                    .pair_count = sizeof pairs / sizeof *pairs};
  trilha_audit_row row;
  bool written = false;
  trilha_status status = trilha_audit_row_build(&entry, r->arena, &row, err);
  if (status == TRILHA_OK)
    status = r->searcher->database->audit_within_limit(r->searcher->store, &row, TRILHA_SEARCH_HASHED_PER_MINUTE,
                                                       &written, err);
  if (status == TRILHA_DENIED) trilha_error_while(err, "auditing a search of a hashed field, an operator's duty");
  if (status != TRILHA_OK || written) return status;
  return trilha_error_set(err, TRILHA_LIMIT, "SEARCH_RATE_LIMITED",
                          "a user may search hashed fields %d times a minute; try again in a minute",
                          TRILHA_SEARCH_HASHED_PER_MINUTE);
}

trilha_status trilha_conditions_resolve(trilha_conditions *all, const trilha_searcher *searcher,
                                        const trilha_search *search, bool *ret_hashed, trilha_error *err) {
  TRILHA_BUFFER_SCOPED fields = {0};
  resolver r = {.searcher = searcher, .search = search, .arena = &all->arena};
  trilha_status status = trilha_registry_list_types(searcher->registry, search->tipo, &r.types, err);
  for (size_t i = 0; status == TRILHA_OK && i < all->count; i++) {
    bool hashed = false;
    status = resolve_one(&r, &all->items[i], &hashed, err);
    if (!hashed) continue;
    if (fields.size > 0) trilha_buffer_add_char(&fields, ',');
    trilha_buffer_add_text(&fields, all->items[i].field);
  }
  *ret_hashed = fields.size > 0;
  if (status == TRILHA_OK) status = trilha_buffer_check(&fields, err);
  if (status == TRILHA_OK && *ret_hashed) status = audit(&r, trilha_buffer_text(&fields), err);
  trilha_keyring_free(r.loaded_keyring);
  trilha_registered_types_free(r.types);
  return status;
}
