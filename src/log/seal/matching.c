/* seal/matching: looks up the subjects of a request in its own tenant, and in the tenants that it leaves unstated. */
#include "seal/find.h"
#include "seal/ledger.h"

enum { MATCH_BATCH = 100 }; /* subjects that one query looks up */

typedef struct matching {
  trilha_sealer *sealer;
  trilha_subject_request request; /* with the tenant to look in */
  unsigned forms;
  bool elsewhere;
  trilha_subject_match_visit visit;
  void *user;
} matching;

trilha_subject_state trilha_key_row_state(const trilha_key_row *row) {
  if (row->erased_at[0] == '\0') return TRILHA_SUBJECT_SEALED;
  for (size_t i = 0; i < sizeof row->name.id; i++)
    if (row->name.id[i] != TRILHA_NO_KEY_BYTE) return TRILHA_SUBJECT_ERASED;
  return TRILHA_SUBJECT_NEVER_SEALED;
}

static trilha_text subject_at(const trilha_subject_request *request, size_t index) {
  return request->subject_count == 0 ? request->subject : request->subjects[index];
}

static trilha_status visit_match(const matching *m, size_t index, const trilha_subject_names *names,
                                 const trilha_buffer *rows) {
  trilha_subject_match match = {.index = index, .elsewhere = m->elsewhere, .tenant_id = m->request.tenant_id};
  const bool ambiguous = trilha_subject_check_spelling(subject_at(&m->request, index), m->forms, NULL) != TRILHA_OK;
  if (ambiguous) match.state = TRILHA_SUBJECT_AMBIGUOUS;
  for (size_t n = 0; !ambiguous && n < names->count; n++) {
    size_t count = 0;
    const trilha_key_row *keys = trilha_items_of_subject(rows, sizeof *keys, &names->names[n], &count);
    for (size_t k = 0; k < count; k++) {
      const trilha_subject_state state = trilha_key_row_state(&keys[k]);
      if (state <= match.state) continue;
      match.state = state;
      trilha_hex(keys[k].name.subject, sizeof keys[k].name.subject, match.subject_id);
    }
  }
  return m->elsewhere && match.state != TRILHA_SUBJECT_SEALED ? TRILHA_OK : m->visit(m->user, &match);
}

static trilha_status match_batch(const matching *m, size_t first, size_t count, trilha_error *err) {
  TRILHA_BUFFER_SCOPED all = {0}, rows = {0};
  trilha_subject_names names[MATCH_BATCH] = {0};
  trilha_subject_request one = m->request;
  trilha_store *keys = NULL;
  trilha_error own = {0};
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    one.subject = subject_at(&m->request, first + i);
    status = trilha_subject_names_in(m->sealer, &one, m->forms, false, &names[i], &own);
    trilha_buffer_append(&all, names[i].names, names[i].count * sizeof(trilha_key_name));
  }
  /* SUBJECT_NOT_FOUND: nothing was ever sealed, so every subject is unknown. */
  if (status != TRILHA_OK && strcmp(own.code, "SUBJECT_NOT_FOUND") != 0) return trilha_error_copy(err, &own);
  trilha_items_sort(&all, sizeof(trilha_key_name));
  status = trilha_buffer_check(&all, err);
  if (status == TRILHA_OK) status = trilha_sealer_key_store(m->sealer, &keys, err);
  if (status == TRILHA_OK)
    status = trilha_key_rows_of_all(keys, TRILHA_ITEMS(trilha_key_name, &all), TRILHA_ITEM_COUNT(trilha_key_name, &all),
                                    &rows, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) status = visit_match(m, first + i, &names[i], &rows);
  return status;
}

static trilha_status match_in(matching *m, trilha_text tenant_id, trilha_error *err) {
  const size_t total = m->request.subject_count == 0 ? 1 : m->request.subject_count;
  trilha_status status = TRILHA_OK;
  m->request.tenant_id = tenant_id;
  for (size_t first = 0; status == TRILHA_OK && first < total; first += MATCH_BATCH)
    status = match_batch(m, first, total - first < MATCH_BATCH ? total - first : MATCH_BATCH, err);
  return status;
}

/* --- the tenants of the log -------------------------------------------------------------------------------- */

typedef struct tenants {
  trilha_arena arena;
  trilha_buffer names; /* const char *, sorted */
  trilha_sealed_page page;
} tenants;

static trilha_status add_tenant(void *user, const trilha_event *event, trilha_error *err) {
  tenants *t = user;
  const size_t count = TRILHA_ITEM_COUNT(const char *, &t->names);
  size_t low = 0;
  if (event->tenant_id == NULL || t->page.current.data == NULL) return TRILHA_OK;
  for (size_t high = count; low < high;) {
    const size_t middle = (low + high) / 2;
    const int order = strcmp(TRILHA_ITEMS(const char *, &t->names)[middle], event->tenant_id);
    if (order == 0) return TRILHA_OK;
    if (order < 0)
      low = middle + 1;
    else
      high = middle;
  }
  const char *name = trilha_arena_copy(&t->arena, trilha_text_of(event->tenant_id));
  trilha_buffer_append(&t->names, &name, sizeof name);
  if (name == NULL || t->names.failed != TRILHA_OK) return trilha_error_no_memory(err);
  const char **names = TRILHA_ITEMS(const char *, &t->names);
  memmove(names + low + 1, names + low, (count - low) * sizeof *names);
  names[low] = name;
  return TRILHA_OK;
}

/* Keys do not name their tenant, so the tenants come from the sealed events. */
static trilha_status match_in_each_tenant(matching *m, trilha_error *err) {
  tenants t = {0};
  int64_t cursor = 0;
  trilha_status status = trilha_eventlog_stream_sealed(m->sealer->parts.eventlog, &(trilha_stream_options){0},
                                                       add_tenant, &t, &t.page, &cursor, err);
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_ITEM_COUNT(const char *, &t.names); i++)
    status = match_in(m, trilha_text_of(TRILHA_ITEMS(const char *, &t.names)[i]), err);
  trilha_buffer_done(&t.names);
  trilha_arena_done(&t.arena);
  return status;
}

trilha_status trilha_sealer_match(trilha_sealer *sealer, const trilha_subject_request *request, bool elsewhere,
                                  trilha_subject_match_visit visit, void *user, trilha_error *err) {
  TRILHA_BUFFER_SCOPED kinds = {0};
  const trilha_status status = trilha_sealer_kinds(sealer, &kinds, err);
  if (status != TRILHA_OK) return status;
  matching m = {sealer, *request, trilha_subject_kinds_forms(&kinds, request->kind), elsewhere, visit, user};
  if (!elsewhere) return match_in(&m, request->tenant_id, err);
  return request->tenant_id.data == NULL ? match_in_each_tenant(&m, err) : match_in(&m, (trilha_text){0}, err);
}
