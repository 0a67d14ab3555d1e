/* routes/health: the overview's findings, narrowed to the caller's tenants. */
#include "routes/routes_internal.h"

size_t trilha_api_points(trilha_call *call) {
  enum { POINTS_DEFAULT = 120 };
  trilha_parameter points = {.name = "points", .is_number = true, .least = 1};
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  if (!trilha_api_parameters(call, &points, 1, &memory)) return 0;
  return points.given ? (size_t)points.number : POINTS_DEFAULT;
}

trilha_finding_style trilha_api_finding_style(const trilha_call *call) {
  const trilha_text language = trilha_http_header_value(call->request, "Accept-Language");
  return (trilha_finding_style){.causes = TRILHA_CAUSES_REMOTE,
                                .portuguese = language.size >= 2 && memcmp(language.data, "pt", 2) == 0,
                                .without_actions = call->caller.identity.read_only};
}

/* No host keeps findings by tenant, so this asks the database. */
static void check_tenants(trilha_call *call, const trilha_api_source *source, trilha_picture *picture) {
  const trilha_token_identity *identity = &call->caller.identity;
  const trilha_doctor_options options = {.advice = call->advice, .visit = trilha_picture_add, .user = picture};
  const trilha_doctor_outbox where = {
      .name = source->name.data, .schema = source->schema, .is_declared = call->host->is_service};
  trilha_outbox *outbox = NULL;
  if (call->host->take_outbox(call, source->name, &outbox, NULL) != TRILHA_OK) {
    trilha_doctor_run_failure(&options, &where, NULL);
    return;
  }
  const char *tenant = identity->tenants;
  for (size_t i = 0; i < identity->tenant_count; i++, tenant += strlen(tenant) + 1)
    trilha_doctor_run_tenant(&options, &where, outbox, trilha_text_of(tenant));
  call->host->give_outbox(call, source->name, outbox);
}

/* Also adds the source's findings to `whole`. */
static void write_source(trilha_buffer *out, trilha_call *call, const trilha_api_health *health,
                         const trilha_api_source *source, trilha_picture *whole) {
  const bool all_tenants = call->caller.identity.all_tenants;
  trilha_picture full = {0}, narrow = {0};
  health->add_source_findings(call, source->name, &full);
  if (!all_tenants && trilha_picture_narrow(&narrow, &full)) check_tenants(call, source, &narrow);
  const trilha_picture *shown = all_tenants ? &full : &narrow;
  trilha_json_put_text(out, "source", source->name);
  trilha_tally_view(out, &shown->tally);
  if (all_tenants) health->write_destinations(call, source->name, out);
  trilha_picture_merge(whole, shown);
  trilha_picture_done(&full);
  trilha_picture_done(&narrow);
}

void trilha_api_write_health(trilha_buffer *out, trilha_call *call, const trilha_api_health *health) {
  const trilha_token_identity *identity = &call->caller.identity;
  const bool has_tenants = identity->all_tenants || identity->tenant_count > 0;
  trilha_api_source source;
  trilha_picture picture = {0};
  if (identity->all_tenants) health->add_log_findings(call, &picture);
  if (!has_tenants) trilha_picture_without_tenants(&picture);
  trilha_json_open_array(out, "sources");
  for (size_t i = 0; has_tenants && call->host->source_at(call, i, &source); i++)
    TRILHA_JSON_PUT_OBJECT(out, write_source, call, health, &source, &picture);
  trilha_json_close_array(out);
  trilha_picture_view(out, &picture, trilha_api_finding_style(call));
  trilha_picture_done(&picture);
}
