/* lib/subject_data: the calls of trilha/subject_data.h. Opens the outboxes, and checks the arguments. */
#include "trilha/subject_data.h"

#include "base/error.h"
#include "lib/handle.h"
#include "person/person.h"
#include "trilha/restore.h"

typedef struct opened {
  trilha *handle;
  trilha_person_parts parts;
  trilha_arena names;
  trilha_buffer sources;
} opened;

static void opened_done(opened *o) {
  const trilha_person_source *all = (const trilha_person_source *)(const void *)o->sources.data;
  for (size_t i = 0; i < o->sources.size / sizeof *all; i++) trilha_outbox_close(all[i].outbox);
  trilha_buffer_done(&o->sources);
  trilha_arena_done(&o->names);
}
#define OPENED_SCOPED __attribute__((cleanup(opened_done))) opened

/* An outbox that cannot be opened is added with its error, so that the caller learns of it. */
static trilha_status add_source(opened *o, const trilha_subject_source *given, trilha_person_source source) {
  const trilha_outbox_options options = {.url = given->url, .schema = given->schema};
  source.name = trilha_arena_copy(&o->names, trilha_text_of(given->name));
  if (source.name == NULL || !trilha_buffer_reserve(&o->sources, sizeof source)) return TRILHA_NO_MEMORY;
  if (trilha_outbox_open(&options, &source.outbox, &source.error) != TRILHA_OK) source.outbox = NULL;
  trilha_buffer_append(&o->sources, &source, sizeof source);
  return TRILHA_OK;
}

static trilha_status add_found(void *user, bool is_log, const char *schema) {
  opened *o = user;
  const trilha_subject_scope *scope = &o->parts.scope;
  const trilha_subject_source found = {schema == NULL ? "default" : schema, o->handle->store_url, schema};
  bool same_schema = false;
  if (is_log) return TRILHA_OK;
  for (const trilha_subject_source *s = scope->sources; s != NULL && s < scope->sources + scope->source_count; s++) {
    if (s->schema == NULL || schema == NULL ? s->schema != schema : strcmp(s->schema, schema) != 0) continue;
    if (strcmp(s->url, found.url) == 0) return TRILHA_OK;
    same_schema = true;
  }
  return add_source(o, &found, (trilha_person_source){.may_be_denied = same_schema, .unregistered = true});
}

static trilha_status open_sources(trilha *handle, const trilha_subject_scope *given, opened *o, trilha_error *err) {
  trilha_subject_scope *scope = &o->parts.scope;
  if (given != NULL) *scope = *given;
  trilha_status status = TRILHA_OK;
  o->handle = handle;
  for (size_t i = 0; status == TRILHA_OK && i < scope->source_count; i++) {
    if (scope->sources == NULL || scope->sources[i].name == NULL || scope->sources[i].url == NULL)
      return trilha_error_set(err, TRILHA_USAGE, "ARGUMENT_MISSING", "each source needs a name and a URL");
    status = add_source(o, &scope->sources[i], (trilha_person_source){0});
  }
  if (status == TRILHA_OK) status = trilha_restore_parts(handle->store_url, add_found, o, err);
  o->parts.log = handle->store;
  o->parts.bus = handle->bus;
  o->parts.sources = (trilha_person_source *)(void *)o->sources.data;
  o->parts.source_count = o->sources.size / sizeof(trilha_person_source);
  return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : status;
}

trilha_status trilha_subject_search(trilha *handle, const trilha_subject_request *request,
                                    const trilha_subject_scope *scope, trilha_error *error) {
  OPENED_SCOPED o = {0};
  trilha_subject_request own;
  trilha_status status = trilha_handle_subject_request(handle, request, false, &own, error);
  if (status == TRILHA_OK) status = open_sources(handle, scope, &o, error);
  return status == TRILHA_OK ? trilha_person_search(&o.parts, &own, error) : status;
}

trilha_status trilha_subject_erase_all(trilha *handle, const trilha_subject_request *request,
                                       const trilha_subject_scope *scope, trilha_erasure *ret_erasure,
                                       trilha_error *error) {
  OPENED_SCOPED o = {0};
  trilha_subject_request own;
  trilha_erasure erasure = {0};
  trilha_status status = trilha_handle_subject_request(handle, request, true, &own, error);
  if (status == TRILHA_OK && ret_erasure != NULL) *ret_erasure = erasure;
  if (status == TRILHA_OK && !own.dry_run) status = trilha_handle_refuse_copy(handle, error);
  if (status == TRILHA_OK) status = open_sources(handle, scope, &o, error);
  if (status != TRILHA_OK) return status;
  status = trilha_person_erase(&o.parts, &own, &erasure, error);
  if (ret_erasure == NULL) return status;
  *ret_erasure = erasure;
  return status;
}

trilha_status trilha_erasures_sweep(trilha *handle, const trilha_subject_scope *scope, bool dry_run,
                                    int64_t *ret_pending, trilha_error *error) {
  OPENED_SCOPED o = {0};
  int64_t pending = 0;
  trilha_status status = trilha_handle_check(handle, error);
  if (status == TRILHA_OK) status = open_sources(handle, scope, &o, error);
  if (status == TRILHA_OK)
    status = trilha_person_sweep(&o.parts, trilha_text_of(handle->user == NULL ? "unknown" : handle->user), dry_run,
                                 &pending, error);
  for (size_t i = 0; !dry_run && i < o.parts.source_count; i++)
    trilha_handle_check_outbox(handle, o.parts.sources[i].outbox);
  if (ret_pending != NULL) *ret_pending = pending;
  return status;
}
