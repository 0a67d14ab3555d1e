/* seal/naming: spells a data subject for its keyed hash, and finds the ids that a request's subject may have.
 *
 * A publish applies the form of its own rule. A request names no rule, so it tries each form that the registry has for
 * its kind. It also tries the value as given and a UUID in upper case, which release 0.2.0 hashed unchanged. */
#include "base/uuid.h"
#include "seal/find.h"
#include "seal/seal_internal.h"

static trilha_status spell(trilha_text tenant_id, const trilha_subject_ref *subject, bool canonical, trilha_buffer *out,
                           trilha_error *err) {
  trilha_buffer_clear(out);
  trilha_buffer_add_text(out, tenant_id);
  trilha_buffer_add_char(out, '\0');
  trilha_status status = trilha_subject_write(subject->value, out, err);
  if (status == TRILHA_OK && canonical && out->size == tenant_id.size + 1)
    return trilha_error_set(err, TRILHA_INVALID, "REDACTION_SUBJECT_MISSING",
                            "the data subject of a sealed field is blank");
  if (status == TRILHA_OK && canonical) status = trilha_subject_canonicalize(subject, out, tenant_id.size + 1, err);
  if (status != TRILHA_OK || subject->kind.size == 0) return status;
  trilha_buffer_add_char(out, '\0');
  trilha_buffer_add_text(out, subject->kind);
  return trilha_buffer_check(out, err);
}

trilha_status trilha_subject_spell(trilha_text tenant_id, const trilha_subject_ref *subject, trilha_buffer *out,
                                   trilha_error *err) {
  return spell(tenant_id, subject, true, out, err);
}

trilha_status trilha_subject_spell_as_given(trilha_text tenant_id, const trilha_subject_ref *subject,
                                            trilha_buffer *out, trilha_error *err) {
  return spell(tenant_id, subject, false, out, err);
}

/* --- the kinds of the registry ----------------------------------------------------------------------------- */

static trilha_status add_type(void *user, const trilha_type_row *row, trilha_error *err) {
  return trilha_subject_kinds_add(user, row->schema, err);
}

/* Uses the cached kinds if they were checked less than `max_age_ms` ago. */
static trilha_status read_kinds(trilha_sealer *sealer, int64_t max_age_ms, trilha_buffer *kinds, trilha_error *err) {
  trilha_store *log = sealer->parts.log;
  const trilha_deadline deadline = trilha_deadline_in_ms(TRILHA_SEAL_STORE_MS);
  const int64_t now_ns = trilha_clock_monotonic_ns();
  int64_t revision = 0;
  trilha_buffer_clear(kinds);
  pthread_mutex_lock(&sealer->mutex);
  const int64_t checked_ns = sealer->kinds_checked_ns, cached_revision = sealer->kinds_revision;
  trilha_buffer_add_text(kinds, trilha_buffer_text(&sealer->kinds));
  pthread_mutex_unlock(&sealer->mutex);
  trilha_status status = trilha_buffer_check(kinds, err);
  if (status != TRILHA_OK || (checked_ns != 0 && max_age_ms != 0 && now_ns - checked_ns < max_age_ms * 1000000))
    return status;
  status = log->op->registry_revision(log, deadline, &revision, err);
  if (status == TRILHA_OK && (checked_ns == 0 || revision != cached_revision)) {
    trilha_buffer_clear(kinds);
    status = log->op->types_list(log, (trilha_text){0}, deadline, add_type, kinds, err);
  }
  if (status != TRILHA_OK) return status;
  TRILHA_BUFFER_SCOPED copy = {0};
  trilha_buffer_add_text(&copy, trilha_buffer_text(kinds));
  if (copy.failed != TRILHA_OK) return trilha_buffer_check(&copy, err);
  pthread_mutex_lock(&sealer->mutex);
  const trilha_buffer replaced = sealer->kinds;
  sealer->kinds = copy;
  copy = replaced;
  sealer->kinds_revision = revision;
  sealer->kinds_checked_ns = now_ns;
  pthread_mutex_unlock(&sealer->mutex);
  return TRILHA_OK;
}

trilha_status trilha_sealer_kinds(trilha_sealer *sealer, trilha_buffer *kinds, trilha_error *err) {
  return read_kinds(sealer, 0, kinds, err);
}

/* --- the names of a request -------------------------------------------------------------------------------- */

/* A whole number that was written with decimals (17.0, 1.234,00), or numbers in several columns (17;3). The punctuation
 * of an id, as in 012.345.678-00 or 12.345.000, is neither. */
static bool is_decimal_or_columns(trilha_text text) {
  size_t groups = 0;
  char before_last = '\0';
  bool zeros = false, separated = false, columns = false;
  for (size_t i = 0; i < text.size; i++) {
    const char c = text.data[i];
    if ((c | ' ') >= 'a' && (c | ' ') <= 'z') return false;
    separated |= groups != 0 && (c == ',' || c == ';' || c == '\t' || c == '|');
    if (c < '0' || c > '9') continue;
    if (i == 0 || text.data[i - 1] < '0' || text.data[i - 1] > '9') {
      if (groups++ != 0) before_last = text.data[i - 1];
      zeros = true;
    }
    zeros &= c == '0';
    columns |= separated;
  }
  return columns || (groups == 2 && before_last == '.' && zeros);
}

bool trilha_forms_drop_punctuation(unsigned forms) {
  return (forms & ~(1U << TRILHA_FORM_EXACT | 1U << TRILHA_FORM_LOWER_CASE)) != 0;
}

trilha_status trilha_subject_check_spelling(trilha_text subject, unsigned forms, trilha_error *err) {
  if (!trilha_forms_drop_punctuation(forms) || !is_decimal_or_columns(subject)) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_INVALID, "SUBJECT_AMBIGUOUS",
                          "the subject is ambiguous, because its form drops punctuation and would read 17.0 as 170: "
                          "give only the id's digits");
}

bool trilha_subject_names_have(const trilha_subject_names *names, const trilha_key_name *subject) {
  for (size_t i = 0; i < names->count; i++)
    if (memcmp(names->names[i].subject, subject->subject, sizeof subject->subject) == 0) return true;
  return false;
}

static trilha_status add_name(trilha_sealer *sealer, const trilha_buffer *spelled, bool create,
                              trilha_subject_names *names, trilha_error *err) {
  trilha_key_name name;
  const trilha_status status = trilha_keys_subject(sealer, trilha_buffer_text(spelled), create, &name, err);
  if (status == TRILHA_OK && !trilha_subject_names_have(names, &name)) names->names[names->count++] = name;
  return status;
}

static bool raise_uuid(char *text, size_t size) {
  unsigned char id[16];
  if (!trilha_uuid_parse((trilha_text){text, size}, id)) return false;
  for (size_t i = 0; i < size; i++)
    if (text[i] >= 'a') text[i] = (char)(text[i] - 'a' + 'A');
  return true;
}

trilha_status trilha_subject_names_in(trilha_sealer *sealer, const trilha_subject_request *request, unsigned forms,
                                      bool create, trilha_subject_names *names, trilha_error *err) {
  TRILHA_BUFFER_SCOPED spelled = {0};
  const trilha_json_value value = {
      .type = TRILHA_JSON_STRING, .size = (uint32_t)request->subject.size, .u.text = request->subject.data};
  const size_t from = request->tenant_id.size + 1;
  trilha_subject_ref subject = {.value = &value, .kind = request->kind};
  trilha_status status = TRILHA_OK;
  names->count = 0;
  names->in_use = 1;
  for (int n = 1; status == TRILHA_OK && n <= TRILHA_FORMS; n++) { /* the exact form comes last */
    subject.form = (trilha_subject_form)(n % TRILHA_FORMS);
    if (subject.form != TRILHA_FORM_EXACT && (forms >> n & 1) == 0) continue;
    const trilha_status fits = trilha_subject_spell(request->tenant_id, &subject, &spelled, NULL);
    if (fits == TRILHA_OK) status = add_name(sealer, &spelled, create, names, err);
    if (fits == TRILHA_NO_MEMORY) status = trilha_error_no_memory(err);
    if ((forms >> subject.form & 1) != 0 && names->count != 0) names->in_use = names->count;
  }
  if (status == TRILHA_OK) status = trilha_subject_spell_as_given(request->tenant_id, &subject, &spelled, err);
  if (status == TRILHA_OK) status = add_name(sealer, &spelled, create, names, err);
  if (status == TRILHA_OK && raise_uuid(spelled.data + from, spelled.size - from))
    status = add_name(sealer, &spelled, create, names, err);
  return status;
}

trilha_status trilha_subject_names_of(trilha_sealer *sealer, const trilha_subject_request *request, bool create,
                                      trilha_subject_names *ret_names, trilha_error *err) {
  TRILHA_BUFFER_SCOPED kinds = {0};
  trilha_status status = trilha_sealer_kinds(sealer, &kinds, err);
  const unsigned forms = trilha_subject_kinds_forms(&kinds, request->kind);
  if (status == TRILHA_OK) status = trilha_subject_check_spelling(request->subject, forms, err);
  return status == TRILHA_OK ? trilha_subject_names_in(sealer, request, forms, create, ret_names, err) : status;
}

trilha_status trilha_subject_names_rows(trilha_sealer *sealer, const trilha_subject_names *names, trilha_buffer *rows,
                                        trilha_error *err) {
  TRILHA_BUFFER_SCOPED own = {0};
  trilha_store *store = NULL;
  trilha_status status = trilha_sealer_key_store(sealer, &store, err);
  trilha_buffer_clear(rows);
  for (size_t i = 0; status == TRILHA_OK && i < names->count; i++) {
    status = trilha_key_rows_of(store, &names->names[i], &own, err);
    trilha_buffer_add_text(rows, trilha_buffer_text(&own));
  }
  return status == TRILHA_OK ? trilha_buffer_check(rows, err) : status;
}

trilha_status trilha_subject_other_kinds(trilha_sealer *sealer, const trilha_subject_request *request,
                                         trilha_buffer *out, trilha_error *err) {
  TRILHA_BUFFER_SCOPED kinds = {0}, rows = {0};
  trilha_status status = trilha_sealer_kinds(sealer, &kinds, err);
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_ITEM_COUNT(trilha_subject_kind, &kinds); i++) {
    const trilha_subject_kind *kind = &TRILHA_ITEMS(const trilha_subject_kind, &kinds)[i];
    trilha_subject_request other = *request;
    trilha_subject_names names;
    bool live = false;
    other.kind = trilha_text_of(kind->name);
    if (request->kind.size == 0 ? other.kind.size == 0 : trilha_text_is(request->kind, kind->name)) continue;
    status = trilha_subject_names_in(sealer, &other, kind->forms, false, &names, err);
    if (status == TRILHA_OK) status = trilha_subject_names_rows(sealer, &names, &rows, err);
    for (size_t k = 0; status == TRILHA_OK && k < TRILHA_ITEM_COUNT(trilha_key_row, &rows); k++)
      live |= TRILHA_ITEMS(const trilha_key_row, &rows)[k].erased_at[0] == '\0';
    if (live) trilha_buffer_append(out, kind->name, other.kind.size + 1);
  }
  return status == TRILHA_OK ? trilha_buffer_check(out, err) : status;
}

/* A projection calls this for each event, so it uses the cached kinds. */
trilha_status trilha_sealer_subject_id(trilha_sealer *sealer, const trilha_subject_request *request,
                                       char out[TRILHA_SUBJECT_ID_SIZE], trilha_error *err) {
  TRILHA_BUFFER_SCOPED kinds = {0};
  trilha_subject_names names;
  trilha_status status = read_kinds(sealer, TRILHA_SEAL_REFRESH_MS, &kinds, err);
  if (status == TRILHA_OK && request->kind.size != 0 && trilha_subject_kinds_forms(&kinds, request->kind) == 0)
    status = trilha_sealer_kinds(sealer, &kinds, err);
  if (status != TRILHA_OK) return status;
  const unsigned forms = trilha_subject_kinds_forms(&kinds, request->kind);
  if (forms == 0 && request->kind.size != 0)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "SUBJECT_KIND_UNKNOWN",
                            "no registered rule has the categoria \"%.*s\": check its spelling, or register its type",
                            (int)request->kind.size, request->kind.data);
  status = trilha_subject_names_in(sealer, request, forms, true, &names, err);
  if (status == TRILHA_OK) trilha_hex(names.names[0].subject, sizeof names.names[0].subject, out);
  return status;
}
