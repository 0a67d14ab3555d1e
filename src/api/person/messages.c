/* person/messages: reads the messages of one outbox, and reports or erases those about the person. */
#include <stdio.h>
#include <stdlib.h>

#include "base/fault.h"
#include "person/person_internal.h"
#include "redaction/damaged_id.h"

enum { LEASE_POLL_MS = 20 };

/* The columns of the statement person_page. */
typedef struct message {
  int64_t aggregate, sequence, created_us, revision;
  trilha_text id, tenant_id, tipo, version, origin, aggregate_key, payload, earlier;
  bool delayed; /* it is not due yet: it has one content, and no destination or text */
} message;

typedef struct page {
  trilha_arena arena;
  trilha_buffer messages;
  bool delayed;
} page;

/* One revision of a message, and what it has of the targets. */
typedef struct content {
  trilha_enqueued_content enqueued;
  int64_t revision;
  const char *state;                         /* NULL: it is not about them */
  trilha_text pointers;                      /* of their values */
  unsigned char id[TRILHA_SUBJECT_ID_BYTES]; /* of one of them */
  bool shared;                               /* it has, or may have, values of somebody else */
  bool covered;                              /* an erasure applies to it and is not carried out */
  bool has_form;                             /* it has an erased form; else erasing empties it */
} content;

/* The work on one message. */
typedef struct work {
  trilha_person *p;
  const trilha_person_source *source;
  const message *m;
  trilha_arena arena;
  trilha_buffer contents; /* those about the targets */
  trilha_buffer texts;    /* of trilha_sql_person_message_row */
  trilha_buffer form;
  trilha_person_id id;
} work;

static void work_done(work *w) {
  trilha_arena_done(&w->arena);
  trilha_buffer_done(&w->contents);
  trilha_buffer_done(&w->texts);
  trilha_buffer_done(&w->form);
}

/* --- finding ----------------------------------------------------------------------------------------------- */

static trilha_status match(work *w, const trilha_attribution *a, content *c, trilha_error *err) {
  TRILHA_BUFFER_SCOPED pointers = {0};
  bool found = false, readable = false, with_mentions = false;
  trilha_target tenant = {0};
  if (w->p->request->subject.data == NULL && a->subjects.size != 0) {
    const trilha_status status = trilha_targets_tenant(trilha_bus_sealer(w->p->parts->bus), w->p->targets,
                                                       w->m->tenant_id, &tenant.covers_us, err);
    if (status != TRILHA_OK) return status;
  }
  for (size_t i = 0; i < TRILHA_PERSON_COUNT(trilha_payload_subject, &a->subjects); i++) {
    const trilha_payload_subject *s = &TRILHA_PERSON_ITEMS(const trilha_payload_subject, &a->subjects)[i];
    const trilha_target *target =
        w->m->created_us <= tenant.covers_us ? &tenant : trilha_targets_find(w->p->targets, s->id);
    const bool covered = target != NULL && w->m->created_us <= target->covers_us;
    /* A subject that came back after its erasure is somebody else to a sweep. */
    if (w->p->request->subject.data == NULL && !covered) target = NULL;
    c->shared |= target == NULL && !s->erased;
    if (target == NULL) continue;
    if (!with_mentions) memcpy(c->id, s->id, sizeof c->id);
    with_mentions |= a->refused && trilha_targets_erase_mentions_of(w->p->targets, s->id, w->m->created_us);
    found = true;
    readable |= !s->erased;
    c->covered |= !s->erased && covered;
    trilha_buffer_add_text(&pointers, s->pointers);
  }
  if (!found) return TRILHA_OK;
  c->has_form = !a->refused;
  /* Emptying a refused payload would take the other subjects' values too, so that needs the operator's consent. */
  c->state = !readable ? "erased" : a->refused && c->shared ? "mentioned" : "readable";
  c->covered &= !(a->refused && c->shared) || with_mentions;
  c->pointers = (trilha_text){trilha_arena_copy(&w->arena, trilha_buffer_text(&pointers)), pointers.size};
  return c->pointers.data == NULL ? trilha_error_no_memory(err) : trilha_buffer_check(&pointers, err);
}

static trilha_status match_mention(const work *w, content *c, bool is_anothers, trilha_error *err) {
  const trilha_mention_place place = {w->m->tipo, w->m->aggregate_key, c->enqueued.publication.payload,
                                      c->enqueued.root, is_anothers};
  trilha_mention_search search = {
      .targets = w->p->targets, .tenant_id = w->m->tenant_id, .enqueued_us = w->m->created_us};
  const trilha_status status = trilha_person_find_erased_mention(w->p, &place, &search, err);
  if (status != TRILHA_OK || !(search.found || trilha_person_is_mentioned(w->p, &place))) return status;
  c->state = "mentioned";
  c->shared = true;
  c->covered = search.found;
  memcpy(c->id, search.id, sizeof c->id);
  return TRILHA_OK;
}

/* Without a key, only a message can show that an id such as 17.5 is real, and not a damaged one that matches 175. */
static bool lacks_spelling(const work *w, trilha_text payload) {
  const trilha_subject_request *request = w->p->request;
  return !request->force && !w->p->targets->has_keys && trilha_id_looks_damaged(request->subject) &&
         !trilha_id_is_spelled_in(request->subject, payload) &&
         !trilha_text_equal(w->m->aggregate_key, request->subject);
}

static trilha_status add_content(work *w, int64_t revision, trilha_text payload, trilha_error *err) {
  const message *m = w->m;
  content c = {.revision = revision,
               .enqueued = {.publication = {.event_id = m->id,
                                            .tipo = m->tipo,
                                            .versao_schema = m->version,
                                            .origem = m->origin,
                                            .tenant_id = m->tenant_id,
                                            .payload = payload},
                            .enqueued_at_us = m->created_us,
                            .arena = &w->arena}};
  trilha_attribution a = {0};
  if (trilha_text_is(payload, TRILHA_REMOVED_PAYLOAD) || lacks_spelling(w, payload)) return TRILHA_OK;
  trilha_status status = trilha_person_parse(&w->arena, payload, &c.enqueued.root, err);
  if (status == TRILHA_OK && c.enqueued.root != NULL) status = trilha_person_attribute(w->p, &c.enqueued, &a, err);
  if (status == TRILHA_OK) status = match(w, &a, &c, err);
  const bool is_decided = c.covered || (c.state != NULL && strcmp(c.state, "mentioned") != 0);
  if (status == TRILHA_OK && !is_decided) status = match_mention(w, &c, a.subjects.size != 0 && !a.refused, err);
  trilha_buffer_done(&a.subjects);
  if (status != TRILHA_OK || c.state == NULL) return status;
  trilha_buffer_append(&w->contents, &c, sizeof c);
  return trilha_buffer_check(&w->contents, err);
}

static trilha_status find_contents(work *w, trilha_error *err) {
  const trilha_json_value *earlier = NULL;
  trilha_status status =
      w->m->earlier.data == NULL ? TRILHA_OK : trilha_person_parse(&w->arena, w->m->earlier, &earlier, err);
  for (uint32_t i = 1; status == TRILHA_OK && earlier != NULL && i <= earlier->size; i++)
    if (earlier[i].type == TRILHA_JSON_STRING) status = add_content(w, i, trilha_json_text(&earlier[i]), err);
  return status == TRILHA_OK ? add_content(w, w->m->revision, w->m->payload, err) : status;
}

static trilha_status keep_texts(void *user, const trilha_sql_person_message_row *row, trilha_error *err) {
  work *w = user;
  trilha_sql_person_message_row kept = *row;
  if (!trilha_sql_person_message_keep(&kept, &w->arena)) return trilha_error_no_memory(err);
  trilha_buffer_append(&w->texts, &kept, sizeof kept);
  return trilha_buffer_check(&w->texts, err);
}

/* --- erasing ----------------------------------------------------------------------------------------------- */

static trilha_status write_form(work *w, const content *c, trilha_error *err) {
  TRILHA_BUFFER_SCOPED subjects = {0};
  if (!c->has_form) {
    trilha_bus_emptied_form(c->id, &w->form);
    return trilha_buffer_check(&w->form, err);
  }
  trilha_status status = trilha_bus_erased_form(w->p->parts->bus, &c->enqueued, &w->form, &subjects, err);
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_PERSON_COUNT(trilha_payload_subject, &subjects); i++) {
    const trilha_payload_subject *s = &TRILHA_PERSON_ITEMS(const trilha_payload_subject, &subjects)[i];
    const trilha_target *target = trilha_targets_find(w->p->targets, s->id);
    if (target != NULL && !s->erased && w->m->created_us <= target->covers_us)
      status = trilha_error_set(err, TRILHA_CONFLICT, "MESSAGE_NOT_ERASED",
                                "the subject's key is not destroyed yet: run `trilha subject reapply`");
  }
  return status;
}

typedef struct outcome {
  char text[16];
} outcome;

static trilha_status keep_outcome(void *user, const trilha_sql_person_erase_row *row, trilha_error *err) {
  (void)err;
  (void)snprintf(((outcome *)user)->text, sizeof(outcome), "%s", row->outcome.data == NULL ? "" : row->outcome.data);
  return TRILHA_OK;
}

bool trilha_person_wait(trilha_person *p) {
  if (!p->has_waited) p->lease_wait = trilha_deadline_in_ms(TRILHA_PERSON_LEASE_WAIT_MS);
  p->has_waited = true;
  if (trilha_deadline_passed(p->lease_wait)) return false;
  trilha_clock_sleep_ms(LEASE_POLL_MS);
  return true;
}

/* Waits while a worker has the message under its lease. */
static trilha_status store_form(work *w, trilha_error *err) {
  trilha_person *p = w->p;
  for (;;) {
    outcome result = {""};
    const trilha_sql_person_erase_params enqueued = {.message_id = w->m->id,
                                                     .revision = w->m->revision,
                                                     .payload = trilha_text_of(w->form.data),
                                                     .diff = TRILHA_TEXT("[{\"op\":\"replace\",\"path\":\"\"}]"),
                                                     .user = p->request->user,
                                                     .reason = p->request->reason,
                                                     .now_us = trilha_clock_wall_us()};
    const trilha_sql_person_delayed_erase_params delayed = {.message_id = w->m->id,
                                                            .revision = w->m->revision,
                                                            .payload = trilha_text_of(w->form.data),
                                                            .written_us = w->m->created_us,
                                                            .user = p->request->user,
                                                            .reason = p->request->reason,
                                                            .now_us = trilha_clock_wall_us()};
    trilha_status status =
        trilha_statement_on_outbox(w->source->outbox->store,
                                   w->m->delayed ? trilha_sql_person_delayed_erase(&delayed, keep_outcome, &result)
                                                 : trilha_sql_person_erase(&enqueued, keep_outcome, &result),
                                   err);
    if (status != TRILHA_OK || strcmp(result.text, "erased") == 0 || strcmp(result.text, "gone") == 0) return status;
    if (strcmp(result.text, "leased") != 0)
      return trilha_error_set(err, TRILHA_CONFLICT, "MESSAGE_NOT_ERASED", "the message was corrected meanwhile");
    if (!trilha_person_wait(p))
      return trilha_error_set(err, TRILHA_CONFLICT, "MESSAGE_NOT_ERASED",
                              "a worker has the message under its lease: wait, or pause its destination");
  }
}

/* Every earlier content goes, also one that is about somebody else: only the last is ever sent. */
static trilha_status erase(work *w, bool *ret_erased, trilha_error *err) {
  content *all = TRILHA_PERSON_ITEMS(content, &w->contents);
  const size_t count = TRILHA_PERSON_COUNT(content, &w->contents);
  const content *last = &all[count - 1];
  bool covered = false;
  for (size_t i = 0; i < count; i++) covered |= all[i].covered;
  if (!covered) return TRILHA_OK;
  trilha_status status = last->covered && last->revision == w->m->revision ? write_form(w, last, err) : TRILHA_OK;
  if (status == TRILHA_OK && TRILHA_FAULT("person.erase.before_message"))
    status = trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  if (status == TRILHA_OK) status = store_form(w, err);
  if (status != TRILHA_OK) return status;
  for (size_t i = 0; i < count; i++)
    if (all[i].covered || all[i].revision != w->m->revision) all[i].state = "erased";
  w->p->changed++;
  *ret_erased = true;
  return TRILHA_OK;
}

/* --- reporting --------------------------------------------------------------------------------------------- */

/* A payload that is only about the person is exported whole, and otherwise only their sealed values. */
static void add_values(trilha_person *p, const content *c) {
  if (!c->shared && c->enqueued.root != NULL) {
    trilha_buffer_add_string(&p->json, ",\"payload\":");
    trilha_json_write(&p->json, c->enqueued.root);
  }
  if (!c->shared || strcmp(c->state, "readable") != 0) return;
  trilha_buffer_add_string(&p->json, ",\"values\":{");
  for (size_t at = 0; at < c->pointers.size; at += strlen(c->pointers.data + at) + 1) {
    const trilha_text pointer = trilha_text_of(c->pointers.data + at);
    const trilha_json_value *value = trilha_json_pointer_find(c->enqueued.root, pointer);
    if (at != 0) trilha_buffer_add_char(&p->json, ',');
    trilha_json_write_string(&p->json, pointer);
    trilha_buffer_add_string(&p->json, value == NULL ? ":null" : ":");
    if (value != NULL) trilha_json_write(&p->json, value);
  }
  trilha_buffer_add_char(&p->json, '}');
}

static void add_destinations(const work *w, trilha_buffer *detail) {
  const trilha_sql_person_message_row *texts = TRILHA_PERSON_ITEMS(const trilha_sql_person_message_row, &w->texts);
  trilha_buffer *json = &w->p->json;
  trilha_buffer_add_string(json, ",\"destinations\":{");
  for (size_t i = 0; i < TRILHA_PERSON_COUNT(trilha_sql_person_message_row, &w->texts); i++) {
    if (!trilha_text_is(texts[i].kind, "delivery")) continue;
    const char *comma = detail->size == 0 ? "" : ",";
    trilha_buffer_add_format(json, "%s\"%s\":\"%s\"", comma, texts[i].destination.data, texts[i].content.data);
    trilha_buffer_add_format(detail, "%s%s: %s", detail->size == 0 ? "" : ", ", texts[i].destination.data,
                             texts[i].content.data);
  }
  trilha_buffer_add_char(json, '}');
}

static trilha_status emit_content(work *w, const content *c, trilha_error *err) {
  TRILHA_BUFFER_SCOPED detail = {0}, fields = {0};
  trilha_person *p = w->p;
  char enqueued_at[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(trilha_timestamp_clamp(w->m->created_us), enqueued_at);
  for (size_t at = 0; at < c->pointers.size; at += strlen(c->pointers.data + at) + 1)
    trilha_buffer_add_format(&fields, "%s%s", at == 0 ? "" : " ", c->pointers.data + at);
  trilha_person_add_fields(p, c->pointers);
  trilha_person_add(p, "message_id", w->m->id);
  trilha_person_add(p, "enqueued_at", trilha_text_of(enqueued_at));
  trilha_buffer_add_format(&p->json, ",\"revision\":%lld", (long long)c->revision);
  add_destinations(w, &detail);
  if (w->m->delayed) {
    trilha_buffer_add_string(&p->json, ",\"delayed\":true");
    trilha_buffer_add_string(&detail, "delayed");
  }
  if (p->request->with_values) add_values(p, c);
  const trilha_subject_record record = {.kind = c->revision == w->m->revision ? "message" : "revision",
                                        .state = c->state,
                                        .source = w->source->name,
                                        .id = w->m->id.data,
                                        .tipo = w->m->tipo.data,
                                        .timestamp = enqueued_at,
                                        .fields = fields.data,
                                        .detail = detail.data};
  const trilha_status status = trilha_buffer_check(fields.failed != TRILHA_OK ? &fields : &detail, err);
  return status == TRILHA_OK ? trilha_person_emit(p, record, err) : status;
}

/* The error texts and receivers' answers; and for an erasure, the destinations that it cannot reach. */
static trilha_status emit_texts(work *w, const char *state, trilha_error *err) {
  const trilha_sql_person_message_row *texts = TRILHA_PERSON_ITEMS(const trilha_sql_person_message_row, &w->texts);
  trilha_person *p = w->p;
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_PERSON_COUNT(trilha_sql_person_message_row, &w->texts); i++) {
    const char *destination = texts[i].destination.data;
    trilha_subject_record record = {.kind = texts[i].kind.data,
                                    .state = state,
                                    .source = w->source->name,
                                    .id = w->m->id.data,
                                    .detail = destination};
    if (trilha_text_is(texts[i].kind, "delivery")) {
      if (!p->counts || !trilha_text_is(texts[i].content, "Dispatched")) continue;
      record =
          (trilha_subject_record){.kind = "copy", .state = "not_covered", .source = record.source, .id = destination};
    } else if (state == NULL) {
      continue;
    }
    trilha_person_add(p, "message_id", w->m->id);
    trilha_person_add(p, "destination", texts[i].destination);
    if (p->request->with_values && !w->id.shared) trilha_person_add(p, "text", texts[i].content);
    status = trilha_person_emit(p, record, err);
  }
  return status;
}

static trilha_status emit(work *w, bool erased_now, trilha_error *err) {
  const content *all = TRILHA_PERSON_ITEMS(const content, &w->contents);
  trilha_text form = trilha_buffer_text(&w->form);
  bool readable = false;
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_PERSON_COUNT(content, &w->contents); i++) {
    const bool erased = strcmp(all[i].state, "erased") == 0;
    readable |= strcmp(all[i].state, "readable") == 0;
    w->id.erased |= erased;
    w->id.shared |= all[i].shared;
    if (erased && form.size == 0 && all[i].revision == w->m->revision) form = w->m->payload;
    status = emit_content(w, &all[i], err);
  }
  if (status != TRILHA_OK || (!readable && !w->id.erased)) return status;
  unsigned char digest[TRILHA_SHA256_SIZE];
  trilha_sha256(form, digest);
  if (form.size != 0) trilha_hex(digest, sizeof digest, w->id.digest);
  (void)snprintf(w->id.id, sizeof w->id.id, "%s", w->m->id.data);
  trilha_buffer_append(&w->p->ids, &w->id, sizeof w->id);
  /* Texts that are newer than the erasure are about the erased form. */
  return emit_texts(w, erased_now ? "erased" : readable ? "readable" : NULL, err);
}

/* An export writes the outbox's own audit row for each payload that it shows. */
static trilha_status audit_reveal(const work *w, trilha_error *err) {
  const trilha_subject_request *request = w->p->request;
  bool shows = false;
  for (size_t i = 0; i < TRILHA_PERSON_COUNT(content, &w->contents); i++)
    shows |= strcmp(TRILHA_PERSON_ITEMS(const content, &w->contents)[i].state, "mentioned") != 0;
  if (!request->with_values || !shows) return TRILHA_OK;
  char *payload = NULL;
  int64_t revision = 0;
  const trilha_status status = trilha_outbox_reveal(w->source->outbox, w->m->id, w->m->delayed ? 0 : w->m->revision,
                                                    request->user, request->reason, &payload, &revision, err);
  free(payload);
  return status;
}

static trilha_status visit_message(trilha_person *p, const trilha_person_source *source, const message *m,
                                   trilha_error *err) {
  __attribute__((cleanup(work_done))) work w = {.p = p, .source = source, .m = m};
  trilha_error own = {0};
  bool erased_now = false;
  trilha_status status = find_contents(&w, err);
  if (status != TRILHA_OK || w.contents.size == 0) return status;
  const trilha_sql_person_message_params params = {.search_id = trilha_text_of(p->search_id), .message_id = m->id};
  if (!m->delayed)
    status = trilha_statement_on_outbox(source->outbox->store, trilha_sql_person_message(&params, keep_texts, &w), err);
  if (status == TRILHA_OK) status = audit_reveal(&w, err);
  if (status != TRILHA_OK) return status;
  if (p->erases && erase(&w, &erased_now, &own) != TRILHA_OK) {
    if (own.status == TRILHA_UNAVAILABLE) return trilha_error_copy(err, &own);
    const trilha_subject_record record = {.kind = "message", .source = source->name, .id = m->id.data};
    return trilha_person_unreached(p, record, &own, err);
  }
  return emit(&w, erased_now, err);
}

/* A request without a tenant covers no message. An erased message may keep the value in its aggregate key. */
static trilha_status name_tenant(trilha_person *p, const message *m, trilha_error *err) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_mention_place place = {.tipo = m->tipo, .aggregate_key = m->aggregate_key, .payload = m->payload};
  const trilha_status status = trilha_person_parse(&arena, m->payload, &place.root, err);
  if (status != TRILHA_OK || trilha_text_is(m->payload, TRILHA_REMOVED_PAYLOAD)) return status;
  place.is_anothers = trilha_json_member(place.root, TRILHA_ERASED_MEMBER) != NULL;
  if (!trilha_person_is_mentioned(p, &place)) return TRILHA_OK;
  return trilha_person_tenant_gap(p, m->tenant_id,
                                  "messages of this tenant have the subject's value: if it is the same person, repeat "
                                  "the request with this tenant" TRILHA_PERSON_OR_EXACT,
                                  err);
}

static trilha_status keep_message(void *user, const trilha_sql_person_page_row *row, trilha_error *err) {
  page *g = user;
  trilha_sql_person_page_row kept = *row;
  if (!trilha_sql_person_page_keep(&kept, &g->arena)) return trilha_error_no_memory(err);
  const message m = {.aggregate = kept.aggregate_id,
                     .sequence = kept.aggregate_sequence,
                     .id = kept.message_id,
                     .tenant_id = kept.tenant_id,
                     .tipo = kept.message_type,
                     .version = kept.version,
                     .origin = kept.origin,
                     .aggregate_key = kept.aggregate_key,
                     .created_us = kept.created_us,
                     .revision = kept.revision,
                     .payload = kept.payload,
                     .earlier = kept.earlier,
                     .delayed = g->delayed};
  trilha_buffer_append(&g->messages, &m, sizeof m);
  return trilha_buffer_check(&g->messages, err);
}

static trilha_status visit_pages(trilha_person *p, const trilha_person_source *source, bool delayed,
                                 trilha_error *err) {
  trilha_status status = TRILHA_OK;
  const bool lacks_tenant = p->request->subject.data != NULL && p->request->tenant_id.data == NULL;
  char last_id[TRILHA_UUID_TEXT_SIZE] = "";
  int64_t aggregate = 0, sequence = 0;
  for (size_t count = 1; status == TRILHA_OK && count != 0;) {
    page g = {.delayed = delayed};
    const trilha_sql_person_page_params params = {.search_id = trilha_text_of(p->search_id),
                                                  .tenant_id = p->request->tenant_id,
                                                  .after_aggregate = aggregate,
                                                  .after_sequence = sequence,
                                                  .limit = TRILHA_PERSON_PAGE};
    const trilha_sql_person_delayed_page_params by_id = {.search_id = params.search_id,
                                                         .tenant_id = params.tenant_id,
                                                         .after_id = trilha_text_of(*last_id == '\0' ? NULL : last_id),
                                                         .limit = params.limit};
    status = trilha_statement_on_outbox(source->outbox->store,
                                        delayed ? trilha_sql_person_delayed_page(&by_id, keep_message, &g)
                                                : trilha_sql_person_page(&params, keep_message, &g),
                                        err);
    count = TRILHA_PERSON_COUNT(message, &g.messages);
    for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
      const message *m = &TRILHA_PERSON_ITEMS(const message, &g.messages)[i];
      aggregate = m->aggregate;
      sequence = m->sequence;
      (void)snprintf(last_id, sizeof last_id, "%s", m->id.data);
      if (m->payload.data != NULL) status = lacks_tenant ? name_tenant(p, m, err) : visit_message(p, source, m, err);
    }
    trilha_arena_done(&g.arena);
    trilha_buffer_done(&g.messages);
  }
  return status;
}

/* The delayed ones come first, so that one which a worker promotes meanwhile is found among the others. */
trilha_status trilha_person_messages(trilha_person *p, const trilha_person_source *source, trilha_error *err) {
  const trilha_status status = visit_pages(p, source, true, err);
  return status == TRILHA_OK ? visit_pages(p, source, false, err) : status;
}
