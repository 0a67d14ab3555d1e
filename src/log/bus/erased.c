/* bus/erased: see erased.h. */
#include "bus/erased.h"

#include "base/error.h"
#include "base/hash.h"
#include "base/uuid.h"
#include "bus/bus_internal.h"
#include "trilha/subject_data.h"

enum { FORM_VERSION = 1 };

/* What the log stores of a message. */
typedef struct stored {
  trilha_text payload, sealed;
} stored;

static void write_members(const trilha_json_value *object, trilha_buffer *out) {
  bool first = true;
  for (const trilha_json_value *at = object + 1, *end = trilha_json_next(object); at < end;
       at = trilha_json_next(at + 1)) {
    if (trilha_json_is(at, TRILHA_ERASED_MEMBER)) continue;
    if (!first) trilha_buffer_add_char(out, ',');
    first = false;
    trilha_json_write(out, at);
    trilha_buffer_add_char(out, ':');
    trilha_json_write(out, at + 1);
  }
}

/* Binds the stored form to one message, so that a producer cannot use the member to get past validation. */
static trilha_status write_mac(const trilha_bus *bus, const trilha_publication *p, stored form, trilha_text kid,
                               trilha_buffer *out, trilha_error *err) {
  TRILHA_BUFFER_SCOPED fields = {0};
  static const trilha_json_value nothing = {.type = TRILHA_JSON_NULL};
  const trilha_text parts[] = {TRILHA_TEXT(TRILHA_ERASED_MEMBER),
                               p->event_id,
                               p->tipo,
                               p->versao_schema,
                               p->tenant_id,
                               form.sealed,
                               form.payload};
  for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
    trilha_buffer_add_text(&fields, parts[i]);
    trilha_buffer_add_char(&fields, '\0');
  }
  trilha_status status = trilha_buffer_check(&fields, err);
  if (status == TRILHA_OK)
    status = trilha_keyring_digest(bus->keyring, kid, trilha_buffer_text(&fields), &nothing, out, err);
  return status == TRILHA_OK ? trilha_buffer_check(out, err) : status;
}

/* Leaves ret_form->payload absent unless the payload is an authentic erased form. */
static trilha_status read_form(const trilha_bus *bus, const trilha_publication *p, const trilha_json_value *root,
                               trilha_arena *arena, stored *ret_form, trilha_error *err) {
  TRILHA_BUFFER_SCOPED payload = {0}, expected = {0};
  *ret_form = (stored){0};
  const trilha_json_value *mark = trilha_json_member(root, TRILHA_ERASED_MEMBER);
  if (mark == NULL || mark->type != TRILHA_JSON_OBJECT || bus->keyring == NULL) return TRILHA_OK;
  const trilha_text mac = trilha_json_member_string(mark, "mac");
  const char *colon = trilha_text_find(mac, ':');
  const trilha_text kid = {mac.data, colon == NULL ? 0 : (size_t)(colon - mac.data)};
  const trilha_json_value *redacted = trilha_json_member(mark, "redigido");
  if (redacted == NULL) redacted = root;
  if (kid.size == 0 || !trilha_keyring_has(bus->keyring, kid) || redacted->type != TRILHA_JSON_OBJECT) return TRILHA_OK;
  trilha_buffer_add_char(&payload, '{');
  write_members(redacted, &payload);
  trilha_buffer_add_char(&payload, '}');
  stored form = {trilha_buffer_text(&payload), trilha_json_member_string(mark, "selado")};
  trilha_status status = trilha_buffer_check(&payload, err);
  if (status == TRILHA_OK) status = write_mac(bus, p, form, kid, &expected, err);
  if (status != TRILHA_OK || !trilha_secret_equal(mac, trilha_buffer_text(&expected))) return status;
  form.payload.data = trilha_arena_copy(arena, form.payload);
  form.sealed.data = trilha_arena_copy(arena, form.sealed);
  if (form.payload.data == NULL || form.sealed.data == NULL) return trilha_error_no_memory(err);
  *ret_form = form;
  return TRILHA_OK;
}

trilha_status trilha_prepare_erased(const trilha_bus *bus, trilha_preparation *p, const trilha_json_value *root,
                                    trilha_error *err) {
  stored form;
  trilha_status status =
      read_form(bus, p->publication, root, &((trilha_result_memory *)p->result->memory)->arena, &form, err);
  if (status != TRILHA_OK || form.payload.data == NULL) return status;
  p->item->row.payload = form.payload;
  p->item->row.sealed = form.sealed;
  p->erased_form = true;
  return TRILHA_OK;
}

/* --- subjects ---------------------------------------------------------------------------------------------- */

static bool is_listed(const trilha_json_value *ids, const unsigned char *id) {
  char text[TRILHA_SUBJECT_ID_SIZE];
  trilha_hex(id, TRILHA_SUBJECT_ID_BYTES, text);
  for (const trilha_json_value *at = ids + 1; at < trilha_json_next(ids); at++)
    if (trilha_json_is(at, text)) return true;
  return false;
}

/* An emptied form has no MAC, and needs none: it has no content, and a publish validates it as any payload. */
static trilha_status emptied_subject(const trilha_enqueued_content *c, trilha_buffer *subjects, trilha_error *err) {
  TRILHA_BUFFER_SCOPED expected = {0};
  trilha_payload_subject subject = {.erased = true};
  const trilha_json_value *id = trilha_json_pointer_find(c->root, TRILHA_TEXT("/" TRILHA_ERASED_MEMBER "/titulares/0"));
  if (id == NULL || id->type != TRILHA_JSON_STRING || !trilha_subject_id_parse(trilha_json_text(id), subject.id))
    return TRILHA_OK;
  trilha_bus_emptied_form(subject.id, &expected);
  if (trilha_text_equal(c->publication.payload, trilha_buffer_text(&expected)))
    trilha_buffer_append(subjects, &subject, sizeof subject);
  return trilha_buffer_check(expected.failed != TRILHA_OK ? &expected : subjects, err);
}

trilha_status trilha_bus_erased_subjects(trilha_bus *bus, const trilha_enqueued_content *c, trilha_buffer *subjects,
                                         trilha_error *err) {
  stored form;
  const trilha_json_value *ids = trilha_json_pointer_find(c->root, TRILHA_TEXT("/" TRILHA_ERASED_MEMBER "/titulares"));
  if (ids == NULL) return TRILHA_OK;
  trilha_status status = read_form(bus, &c->publication, c->root, c->arena, &form, err);
  if (status != TRILHA_OK) return status;
  if (form.payload.data == NULL) return emptied_subject(c, subjects, err);
  status = trilha_sealed_subjects(bus->sealer, form.sealed, NULL, c->arena, subjects, err);
  trilha_payload_subject *all = (trilha_payload_subject *)(void *)subjects->data;
  for (size_t i = 0; i < subjects->size / sizeof *all; i++) all[i].erased = is_listed(ids, all[i].id);
  return status;
}

/* Prepares the content as a publish would. With `subjects` it is a dry run that lists them; else it sets *ret_form. */
static trilha_status prepare(trilha_bus *bus, const trilha_enqueued_content *c, trilha_buffer *subjects,
                             stored *ret_form, trilha_error *err) {
  trilha_result_memory memory = {0};
  trilha_publish_result result = {.memory = &memory};
  trilha_append_item item = {0};
  trilha_preparation p = {.publication = &c->publication,
                          .enqueued_at_us = c->enqueued_at_us,
                          .result = &result,
                          .item = &item,
                          .dry_run = subjects != NULL};
  trilha_workbench *bench = trilha_workbench_take(bus, err);
  if (bench == NULL) return TRILHA_NO_MEMORY;
  trilha_status status = trilha_prepare(bus, bench, &p, err);
  if (status == TRILHA_OK && subjects != NULL && p.sealing != NULL)
    status = trilha_sealing_subjects(p.sealing, c->arena, subjects, err);
  if (status == TRILHA_OK && ret_form != NULL) {
    trilha_seal_prepared(&p, 1);
    *ret_form = (stored){{trilha_arena_copy(c->arena, item.row.payload), item.row.payload.size},
                         {trilha_arena_copy(c->arena, item.row.sealed), item.row.sealed.size}};
    if (item.status != TRILHA_OK)
      status = trilha_error_copy(err, &item.error);
    else if (ret_form->payload.data == NULL || ret_form->sealed.data == NULL)
      status = trilha_error_no_memory(err);
  }
  if (p.type != NULL) trilha_registry_release(bus->registry, p.type);
  trilha_arena_done(&memory.arena);
  trilha_workbench_give(bus, bench);
  return status;
}

trilha_status trilha_bus_payload_subjects(trilha_bus *bus, const trilha_enqueued_content *c, trilha_buffer *subjects,
                                          trilha_error *err) {
  return prepare(bus, c, subjects, NULL, err);
}

/* --- writing ----------------------------------------------------------------------------------------------- */

static void write_id(const unsigned char *id, trilha_buffer *out) {
  char text[TRILHA_SUBJECT_ID_SIZE];
  trilha_hex(id, TRILHA_SUBJECT_ID_BYTES, text);
  trilha_json_write_string(out, trilha_text_of(text));
}

static void separate(trilha_buffer *out) {
  if (out->failed == TRILHA_OK && strchr("[{", out->data[out->size - 1]) == NULL) trilha_buffer_add_char(out, ',');
}

static void begin_mark(trilha_buffer *out) {
  separate(out);
  trilha_buffer_add_format(out, "\"" TRILHA_ERASED_MEMBER "\":{\"versao\":%d,\"titulares\":[", FORM_VERSION);
}

void trilha_bus_emptied_form(const unsigned char *subject_id, trilha_buffer *out) {
  trilha_buffer_add_char(out, '{');
  begin_mark(out);
  write_id(subject_id, out);
  trilha_buffer_add_string(out, "]}}");
}

static void write_erased(const trilha_buffer *subjects, trilha_buffer *out) {
  const trilha_payload_subject *all = (const trilha_payload_subject *)(const void *)subjects->data;
  const size_t count = subjects->size / sizeof *all;
  begin_mark(out);
  for (size_t i = 0; i < count; i++) {
    if (!all[i].erased) continue;
    separate(out);
    write_id(all[i].id, out);
  }
  trilha_buffer_add_string(out, "],\"campos\":[");
  for (size_t i = 0; i < count; i++)
    for (size_t at = 0; all[i].erased && at < all[i].pointers.size; at += strlen(all[i].pointers.data + at) + 1) {
      separate(out);
      trilha_json_write_string(out, trilha_text_of(all[i].pointers.data + at));
    }
  trilha_buffer_add_char(out, ']');
}

/* Appends "{" and the members of a JSON object. */
static trilha_status begin_object(trilha_text json, trilha_buffer *out, trilha_error *err) {
  trilha_json_document *document = NULL;
  trilha_status status = trilha_json_parse(json, &TRILHA_JSON_LIMITS, &document, NULL, err);
  trilha_buffer_add_char(out, '{');
  if (status == TRILHA_OK) write_members(document->values, out);
  trilha_json_document_free(document);
  return status;
}

trilha_status trilha_bus_erased_form(trilha_bus *bus, const trilha_enqueued_content *c, trilha_buffer *out,
                                     trilha_buffer *subjects, trilha_error *err) {
  TRILHA_BUFFER_SCOPED redacted = {0};
  const trilha_publication *p = &c->publication;
  stored form = {0};
  trilha_status status = prepare(bus, c, NULL, &form, err);
  if (status != TRILHA_OK) return status;
  trilha_event event = {.event_id = p->event_id.data,
                        .tipo = p->tipo.data,
                        .tenant_id = p->tenant_id.data,
                        .payload = form.payload.data,
                        .payload_size = form.payload.size};
  status = trilha_sealed_subjects(bus->sealer, form.sealed, &event, c->arena, subjects, err);
  if (status == TRILHA_OK) status = begin_object(form.payload, &redacted, err);
  if (status == TRILHA_OK) status = begin_object((trilha_text){event.payload, event.payload_size}, out, err);
  trilha_buffer_add_char(&redacted, '}');
  if (status == TRILHA_OK) status = trilha_buffer_check(&redacted, err);
  if (status != TRILHA_OK) return status;
  write_erased(subjects, out);
  /* Only when other subjects' values were put back does the log store something else than the payload. */
  if (event.payload != form.payload.data) trilha_buffer_add_format(out, ",\"redigido\":%s", redacted.data);
  trilha_buffer_add_format(out, ",\"selado\":\"%s\",\"mac\":\"", form.sealed.data);
  status = write_mac(bus, p, (stored){trilha_buffer_text(&redacted), form.sealed}, (trilha_text){0}, out, err);
  trilha_buffer_add_string(out, "\"}}");
  return status == TRILHA_OK ? trilha_buffer_check(out, err) : status;
}
