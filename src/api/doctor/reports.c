/* doctor/reports: writes and reads the instances' reports. A member that another release lacks or adds is no error. */
#include <stdlib.h>

#include "base/error.h"
#include "doctor/instances.h"
#include "json/json.h"
#include "trilha/instances.h"
#include "view/object.h"

/* --- writing -------------------------------------------------------------------------------------------------- */

static void view_cause(trilha_buffer *out, const char *code, const char *cause, trilha_causes causes) {
  trilha_json_put_text(out, "cause", trilha_doctor_shown_cause(trilha_text_of(code), trilha_text_of(cause), causes));
}

static void view_error(trilha_buffer *out, const char *name, trilha_instance_error error, trilha_causes causes) {
  if (error.code == NULL) return;
  trilha_json_put_name(out, name);
  trilha_json_open(out);
  trilha_json_put_string(out, "code", error.code);
  view_cause(out, error.code, error.cause, causes);
  trilha_json_put_string(out, "at", error.at);
  trilha_json_close(out);
}

void trilha_instance_part_view(trilha_buffer *out, const trilha_instance_part *part, trilha_causes causes) {
  trilha_json_put_string(out, "name", part->name);
  trilha_json_put_string(out, "state", part->state);
  trilha_json_put_string(out, "since", part->since);
  trilha_json_put_number(out, "failures", part->failures);
  trilha_json_put_string(out, "last_error", part->code);
  view_cause(out, part->code, part->cause, causes);
  trilha_json_put_bool(out, "failing", part->failing);
  trilha_json_put_bool(out, "settling", part->settling);
  view_error(out, "retried", part->retried, causes);
  if (part->stalled_s > 0) trilha_json_put_number(out, "stalled_seconds", part->stalled_s);
}

static void view_reload(trilha_buffer *out, const trilha_instance_state *instance, trilha_causes causes) {
  trilha_json_put_string(out, "at", instance->reload_at);
  trilha_json_put_bool(out, "refused", instance->reload_code != NULL);
  trilha_json_put_string(out, "code", instance->reload_code);
  view_cause(out, instance->reload_code, instance->reload_cause, causes);
}

void trilha_instance_view(trilha_buffer *out, const trilha_instance_state *instance, trilha_causes causes) {
  trilha_json_put_string(out, "instance", instance->name);
  trilha_json_put_string(out, "host", instance->host);
  trilha_json_put_number(out, "pid", instance->pid);
  trilha_json_put_string(out, "version", instance->version);
  trilha_json_put_string(out, "status", instance->silent ? "silent" : "running");
  trilha_json_put_string(out, "started_at", instance->started_at);
  trilha_json_put_string(out, "seen_at", instance->seen_at);
  trilha_json_put_bool(out, "partial", instance->partial);
  trilha_json_put_bool(out, "file_changed", instance->file_changed);
  trilha_json_put_string(out, "file_missing", instance->file_missing);
  trilha_json_put_bool(out, "reloading", instance->reloading);
  trilha_json_put_number(out, "reloads", instance->reloads);
  view_error(out, "unstored", instance->unstored, causes);
  trilha_json_put_name(out, "reload");
  if (instance->reload_at == NULL)
    trilha_buffer_add_string(out, "null");
  else
    TRILHA_JSON_PUT_OBJECT(out, view_reload, instance, causes);
}

static void view_with_parts(trilha_buffer *out, const trilha_instance_state *instance, trilha_causes causes) {
  trilha_instance_view(out, instance, causes);
  trilha_json_open_array(out, "parts");
  for (size_t i = 0; i < instance->part_count; i++)
    TRILHA_JSON_PUT_OBJECT(out, trilha_instance_part_view, &instance->parts[i], causes);
  trilha_json_close_array(out);
}

void trilha_instances_view(trilha_buffer *out, const trilha_instances *instances, trilha_causes causes) {
  trilha_buffer_add_char(out, '[');
  for (size_t i = 0; instances != NULL && i < instances->count; i++)
    TRILHA_JSON_PUT_OBJECT(out, view_with_parts, instances->items[i], causes);
  trilha_json_close_array(out);
}

/* --- reading -------------------------------------------------------------------------------------------------- */

typedef struct reader {
  trilha_instances *all;
  const char *except;
  bool failed; /* for lack of memory */
} reader;

static const char *copy(reader *r, trilha_text text, const char *otherwise) {
  const char *kept = text.data == NULL ? NULL : trilha_arena_copy(&r->all->arena, text);
  r->failed |= text.data != NULL && kept == NULL;
  return kept == NULL ? otherwise : kept;
}

static const trilha_json_value *member(const trilha_json_value *object, const char *name, trilha_json_type type) {
  const trilha_json_value *v =
      object == NULL || object->type != TRILHA_JSON_OBJECT ? NULL : trilha_json_member(object, name);
  return v != NULL && v->type == type ? v : NULL;
}

static const char *string_of(reader *r, const trilha_json_value *object, const char *name, const char *otherwise) {
  const trilha_json_value *v = member(object, name, TRILHA_JSON_STRING);
  return v == NULL ? otherwise : copy(r, trilha_json_text(v), otherwise);
}

static int64_t number_of(const trilha_json_value *object, const char *name) {
  const trilha_json_value *v = member(object, name, TRILHA_JSON_NUMBER);
  return v != NULL && (v->flags & TRILHA_JSON_SMALL) != 0 ? trilha_json_small(v) : 0;
}

static bool is_true(const trilha_json_value *object, const char *name) {
  return member(object, name, TRILHA_JSON_TRUE) != NULL;
}

static trilha_instance_error error_of(reader *r, const trilha_json_value *object, const char *name) {
  const trilha_json_value *v = member(object, name, TRILHA_JSON_OBJECT);
  return (trilha_instance_error){string_of(r, v, "code", NULL), string_of(r, v, "cause", NULL),
                                 string_of(r, v, "at", NULL)};
}

static void read_parts(reader *r, const trilha_json_value *parts, trilha_instance_state *instance) {
  if (parts == NULL) return;
  instance->parts = trilha_arena_array(&r->all->arena, parts->size, sizeof *instance->parts);
  r->failed |= instance->parts == NULL;
  for (const trilha_json_value *v = parts + 1; !r->failed && instance->part_count < parts->size;
       v = trilha_json_next(v))
    instance->parts[instance->part_count++] = (trilha_instance_part){.name = string_of(r, v, "name", ""),
                                                                     .state = string_of(r, v, "state", ""),
                                                                     .since = string_of(r, v, "since", NULL),
                                                                     .failures = number_of(v, "failures"),
                                                                     .code = string_of(r, v, "last_error", NULL),
                                                                     .cause = string_of(r, v, "cause", NULL),
                                                                     .failing = is_true(v, "failing"),
                                                                     .settling = is_true(v, "settling"),
                                                                     .retried = error_of(r, v, "retried"),
                                                                     .stalled_s = number_of(v, "stalled_seconds"),
                                                                     .instance = instance};
}

/* NULL: out of memory. */
static trilha_instance_state *read_instance(reader *r, const trilha_json_value *v) {
  trilha_instances *all = r->all;
  trilha_instance_state **items = reallocarray((void *)all->items, all->count + 1, sizeof(trilha_instance_state *));
  if (items != NULL) all->items = items;
  trilha_instance_state *instance = items == NULL ? NULL : trilha_arena_alloc(&all->arena, sizeof *instance);
  r->failed |= instance == NULL;
  if (instance == NULL) return NULL;
  const trilha_json_value *reload = member(v, "reload", TRILHA_JSON_OBJECT);
  *instance = (trilha_instance_state){.name = string_of(r, v, "instance", ""),
                                      .host = string_of(r, v, "host", NULL),
                                      .version = string_of(r, v, "version", NULL),
                                      .started_at = string_of(r, v, "started_at", NULL),
                                      .seen_at = string_of(r, v, "seen_at", NULL),
                                      .pid = number_of(v, "pid"),
                                      .silent = trilha_json_is(member(v, "status", TRILHA_JSON_STRING), "silent"),
                                      .partial = is_true(v, "partial"),
                                      .file_changed = is_true(v, "file_changed"),
                                      .file_missing = string_of(r, v, "file_missing", NULL),
                                      .reloading = is_true(v, "reloading"),
                                      .reloads = number_of(v, "reloads"),
                                      .unstored = error_of(r, v, "unstored"),
                                      .reload_at = string_of(r, reload, "at", NULL),
                                      .reload_code = string_of(r, reload, "code", NULL),
                                      .reload_cause = string_of(r, reload, "cause", NULL)};
  read_parts(r, member(v, "parts", TRILHA_JSON_ARRAY), instance);
  return items[all->count++] = instance;
}

trilha_status trilha_instances_new(trilha_instances **ret_instances, trilha_error *error) {
  *ret_instances = calloc(1, sizeof **ret_instances);
  if (*ret_instances != NULL) return TRILHA_OK;
  trilha_error_no_memory(error);
  return TRILHA_NO_MEMORY;
}

trilha_status trilha_instances_add(trilha_instances *instances, trilha_text json, trilha_error *error) {
  trilha_json_document *document = NULL;
  reader r = {.all = instances};
  const trilha_status status = trilha_json_parse(json, NULL, &document, NULL, error);
  if (status != TRILHA_OK) return status;
  const bool is_list = document->values->type == TRILHA_JSON_ARRAY;
  const trilha_json_value *v = document->values + is_list;
  for (size_t left = is_list ? document->values->size : 1; left > 0; left--, v = trilha_json_next(v))
    (void)read_instance(&r, v);
  trilha_json_document_free(document);
  return r.failed ? trilha_error_no_memory(error) : TRILHA_OK;
}

static trilha_status read_stored(void *user, const trilha_instance *stored) {
  reader *r = user;
  trilha_json_document *document = NULL;
  if (r->except != NULL && trilha_text_is(stored->instance, r->except)) return TRILHA_OK;
  r->failed |= trilha_json_parse(stored->report, NULL, &document, NULL, NULL) == TRILHA_NO_MEMORY;
  trilha_instance_state *instance = read_instance(r, document == NULL ? NULL : document->values);
  trilha_json_document_free(document);
  if (instance == NULL) return TRILHA_OK;
  instance->name = copy(r, stored->instance, "");
  instance->seen_at = copy(r, stored->seen_at, NULL);
  instance->silent = stored->silent;
  return TRILHA_OK;
}

trilha_status trilha_instances_read(trilha *log, const char *except, trilha_instances **ret_instances,
                                    trilha_error *error) {
  reader r = {.except = except};
  trilha_status status = trilha_instances_new(&r.all, error);
  if (status == TRILHA_OK) status = trilha_instances_list(log, read_stored, &r, error);
  if (status == TRILHA_OK && r.failed) status = trilha_error_no_memory(error);
  if (status == TRILHA_OK)
    *ret_instances = r.all;
  else
    trilha_instances_free(r.all);
  return status;
}

void trilha_instances_free(trilha_instances *instances) {
  if (instances == NULL) return;
  trilha_arena_done(&instances->arena);
  free((void *)instances->items);
  free(instances);
}
