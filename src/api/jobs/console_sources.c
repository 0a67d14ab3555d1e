/* jobs/console_sources: names an application's outboxes, and hides those of other tenants. */
#include "jobs/console_internal.h"

/* How many of the first `count` outboxes have the name of `one`, and with `and_database` also its database's name. */
static size_t count_namesakes(const trilha_job *outboxes, size_t count, const trilha_job *one, bool and_database) {
  const trilha_text name = trilha_job_text(one, "outboxes.name"), database = trilha_job_text(one, "outboxes.database");
  size_t found = 0;
  for (const trilha_job *other = outboxes; other < outboxes + count; other++)
    if (trilha_text_equal(name, trilha_job_text(other, "outboxes.name")) &&
        (!and_database || trilha_text_equal(database, trilha_job_text(other, "outboxes.database"))))
      found++;
  return found;
}

/* One outbox in several databases suggests a database for each tenant. Even the name of such a source may identify a
 * customer, so it stays hidden until the application lists its tenants. */
static bool is_visible(const trilha_job *outbox, bool is_one_of_several, const trilha_token_identity *caller) {
  size_t count = 0;
  const trilha_text *tenants = trilha_job_list(outbox, "outboxes.tenants", &count);
  if (caller->all_tenants || (tenants == NULL && !is_one_of_several)) return true;
  for (size_t i = 0; tenants != NULL && i < count; i++)
    if (trilha_identity_sees(caller, tenants[i])) return true;
  return false;
}

/* Makes "shop" into "shop.acme", or "shop.acme.2". It does not depend on the caller, so that links can be shared. */
static void add_qualifier(trilha_buffer *name, const trilha_job *outboxes, size_t index) {
  const trilha_text database = trilha_job_text(&outboxes[index], "outboxes.database");
  const size_t earlier = count_namesakes(outboxes, index, &outboxes[index], true);
  if (database.size > 0) trilha_buffer_add_format(name, ".%s", database.data);
  if (earlier > 0) trilha_buffer_add_format(name, ".%zu", earlier + 1);
}

static trilha_status add_source(trilha_mounted *mounted, trilha_job *outbox, trilha_text name, trilha_error *err) {
  int64_t retry_ms = trilha_job_integer(outbox, "outboxes.retryMs");
  if (retry_ms == 0 && trilha_job_text(outbox, "outboxes.retryMs").data != NULL) retry_ms = 1; /* 0 means none */
  const char *kept_name = trilha_arena_copy(&mounted->job->arena, name);
  if (kept_name == NULL) return trilha_error_no_memory(err);
  (void)trilha_job_required(outbox, "outboxes.url");
  mounted->sources[mounted->source_count++] =
      (trilha_mounted_source){.shown = {.name = trilha_text_of(kept_name),
                                        .schema = trilha_job_string(outbox, "outboxes.schema"),
                                        .retry_ms = retry_ms},
                              .url = trilha_job_string(outbox, "outboxes.url"),
                              .has_audit_trail = trilha_job_flag(outbox, "outboxes.audited")};
  return trilha_error_copy(err, &outbox->invalid);
}

trilha_status trilha_mounted_read_sources(trilha_mounted *mounted, const trilha_token_identity *caller,
                                          trilha_error *err) {
  size_t count = 0;
  trilha_job *outboxes = trilha_job_items(mounted->job, "outboxes", &count);
  mounted->sources = trilha_arena_array(&mounted->job->arena, count + 1, sizeof *mounted->sources);
  if (mounted->sources == NULL) return trilha_error_no_memory(err);
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    const bool is_one_of_several = count_namesakes(outboxes, count, &outboxes[i], false) > 1;
    if (!is_visible(&outboxes[i], is_one_of_several, caller)) continue;
    TRILHA_BUFFER_SCOPED name = {0};
    trilha_buffer_add_text(&name, trilha_job_required(&outboxes[i], "outboxes.name"));
    if (is_one_of_several) add_qualifier(&name, outboxes, i);
    status = trilha_buffer_check(&name, err);
    if (status == TRILHA_OK) status = add_source(mounted, &outboxes[i], trilha_buffer_text(&name), err);
  }
  return status;
}

trilha_mounted_source *trilha_mounted_source_named(const trilha_call *call, trilha_text name) {
  const trilha_mounted *mounted = call->host_state;
  for (size_t i = 0; i < mounted->source_count; i++)
    if (trilha_text_equal(mounted->sources[i].shown.name, name)) return &mounted->sources[i];
  return NULL;
}
