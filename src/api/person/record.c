/* person/record: hands records to the visitor, one by one or as counts. */
#include "person/person_internal.h"

static void add(trilha_buffer *out, const char *name, trilha_text text) {
  if (text.data == NULL) return;
  trilha_buffer_add_format(out, ",\"%s\":", name);
  /* SQLite lets a program store any bytes as a text. */
  if (!trilha_utf8_valid(text.data, text.size)) text = TRILHA_TEXT("[not UTF-8]");
  trilha_json_write_string(out, text);
}

void trilha_person_add(trilha_person *p, const char *name, trilha_text text) {
  add(&p->json, name, text);
}

void trilha_person_add_fields(trilha_person *p, trilha_text pointers) {
  trilha_buffer_add_string(&p->json, ",\"fields\":[");
  for (size_t at = 0; at < pointers.size; at += strlen(pointers.data + at) + 1) {
    if (at != 0) trilha_buffer_add_char(&p->json, ',');
    trilha_json_write_string(&p->json, trilha_text_of(pointers.data + at));
  }
  trilha_buffer_add_char(&p->json, ']');
}

static trilha_status deliver(trilha_person *p, trilha_subject_record record, trilha_error *err) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_buffer_add_format(&json, "{\"state\":\"%s\"", record.state);
  trilha_buffer_add_text(&json, trilha_buffer_text(&p->json));
  add(&json, "kind", trilha_text_of(record.kind));
  add(&json, "source", trilha_text_of(record.source));
  add(&json, "tipo", trilha_text_of(record.tipo));
  trilha_buffer_add_char(&json, '}');
  trilha_status status = trilha_buffer_check(p->json.failed != TRILHA_OK ? &p->json : &json, err);
  trilha_buffer_clear(&p->json);
  if (status != TRILHA_OK || p->parts->scope.visit == NULL) return status;
  record.count = record.count == 0 ? 1 : record.count;
  const bool nested = !p->counts && record.code == NULL && strcmp(record.kind, "dead_letter") == 0;
  if (!nested) record.json = trilha_buffer_text(&json);
  return p->stopped = p->parts->scope.visit(p->parts->scope.user, &record);
}

static bool same(const char *a, const char *b) {
  return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static bool keep(trilha_person *p, const char **string) {
  return *string == NULL || (*string = trilha_arena_copy(&p->arena, trilha_text_of(*string))) != NULL;
}

/* Copies are counted by destination, which is their `id`. */
static trilha_status tally(trilha_person *p, const trilha_subject_record *r, trilha_error *err) {
  trilha_subject_record fresh = {.kind = r->kind, .state = r->state, .source = r->source, .tipo = r->tipo, .count = 1};
  if (same(r->kind, "copy")) fresh.id = r->id;
  trilha_buffer_clear(&p->json);
  for (size_t i = 0; i < TRILHA_PERSON_COUNT(trilha_subject_record, &p->tallies); i++) {
    trilha_subject_record *t = &TRILHA_PERSON_ITEMS(trilha_subject_record, &p->tallies)[i];
    if (!same(t->kind, r->kind) || !same(t->state, r->state) || !same(t->source, r->source) ||
        !same(t->tipo, r->tipo) || !same(t->id, fresh.id))
      continue;
    t->count++;
    return TRILHA_OK;
  }
  if (!keep(p, &fresh.kind) || !keep(p, &fresh.tipo) || !keep(p, &fresh.id)) return trilha_error_no_memory(err);
  trilha_buffer_append(&p->tallies, &fresh, sizeof fresh);
  return trilha_buffer_check(&p->tallies, err);
}

trilha_status trilha_person_emit(trilha_person *p, trilha_subject_record record, trilha_error *err) {
  const bool is_notice =
      same(record.state, "unreached") || (same(record.state, "not_covered") && record.detail != NULL);
  if (same(record.state, "mentioned"))
    p->mentioned++;
  else if (!is_notice)
    p->found++;
  if (is_notice) trilha_person_add(p, "detail", trilha_text_of(record.detail));
  return p->counts && !is_notice ? tally(p, &record, err) : deliver(p, record, err);
}

trilha_status trilha_person_unreached(trilha_person *p, trilha_subject_record record, const trilha_error *cause,
                                      trilha_error *err) {
  if (p->stopped != TRILHA_OK) return p->stopped;
  if (cause->status == TRILHA_NO_MEMORY) return trilha_error_copy(err, cause);
  if (p->unreached++ == 0)
    trilha_error_set(&p->first_unreached, cause->status, cause->code, "%s%s%s: %s", record.kind,
                     record.source == NULL ? "" : " of ", record.source == NULL ? "" : record.source, cause->text);
  trilha_buffer_clear(&p->json);
  trilha_person_add(p, "message_id", trilha_text_of(record.id));
  trilha_person_add(p, "code", trilha_text_of(cause->code));
  record.state = "unreached";
  record.code = cause->code;
  record.detail = cause->text;
  return trilha_person_emit(p, record, err);
}

trilha_status trilha_person_gap(trilha_person *p, const char *kind, const char *source, const char *detail,
                                trilha_error *err) {
  if (p->gaps++ == 0)
    trilha_error_set(&p->first_gap, TRILHA_UNAVAILABLE, "SUBJECT_INCOMPLETE", "%s%s%s: %s", kind,
                     source == NULL ? "" : " ", source == NULL ? "" : source, detail);
  return trilha_person_emit(
      p, (trilha_subject_record){.kind = kind, .state = "not_covered", .source = source, .detail = detail}, err);
}

trilha_status trilha_person_tenant_gap(trilha_person *p, trilha_text tenant_id, const char *detail, trilha_error *err) {
  const char *name = tenant_id.data == NULL ? "" : tenant_id.data;
  for (size_t at = 0; at < p->tenants.size; at += strlen(p->tenants.data + at) + 1)
    if (same(p->tenants.data + at, name)) return TRILHA_OK;
  trilha_buffer_append(&p->tenants, name, strlen(name) + 1);
  trilha_person_add(p, "tenant_id", tenant_id);
  return trilha_person_gap(p, "tenant", tenant_id.data, detail, err);
}

trilha_status trilha_person_emit_counts(trilha_person *p, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_PERSON_COUNT(trilha_subject_record, &p->tallies); i++) {
    const trilha_subject_record *t = &TRILHA_PERSON_ITEMS(trilha_subject_record, &p->tallies)[i];
    trilha_buffer_add_format(&p->json, ",\"count\":%lld", (long long)t->count);
    trilha_person_add(p, "tenant_id", p->request->tenant_id);
    trilha_person_add(p, "destination", trilha_text_of(t->id));
    status = deliver(p, *t, err);
  }
  return status;
}
