/* jobs/declare: the job that declares a host's handlers and routes. */
#include "outbox/declare.h"
#include "jobs/jobs_internal.h"

static int read_choice(trilha_job *job, const char *name, const char *const *choices, int count) {
  const trilha_text given = trilha_job_required(job, name);
  for (int i = 0; i < count; i++)
    if (trilha_text_is(given, choices[i])) return i;
  trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID", "%s has an unknown value", name);
  return 0;
}

static trilha_status read_declaration(trilha_job *job, trilha_declaration *ret, trilha_error *error) {
  size_t count;
  trilha_job *given = trilha_job_items(job, "handlers", &count);
  trilha_declared *items = trilha_arena_array(&job->arena, count, sizeof *items);
  if (items == NULL) return trilha_error_no_memory(error);
  for (size_t i = 0; i < count; i++) {
    items[i] = (trilha_declared){
        .role = (trilha_role)read_choice(&given[i], "handlers.role", trilha_role_names, TRILHA_ROLE_COUNT),
        .type_pattern = trilha_job_text(&given[i], "handlers.type"),
        .name = trilha_job_text(&given[i], "handlers.name"),
        .place = trilha_job_text(&given[i], "handlers.place"),
        .formerly = trilha_job_text(&given[i], "handlers.formerly"),
        .from = trilha_job_text(&given[i], "handlers.from"),
        .former_place = trilha_job_text(&given[i], "handlers.formerPlace"),
        .inbox = trilha_job_text(&given[i], "handlers.inbox"),
        .other_inboxes = trilha_job_text(&given[i], "handlers.otherInboxes")};
    (void)trilha_error_copy(&job->invalid, &given[i].invalid);
  }
  *ret = (trilha_declaration){
      .items = items,
      .count = count,
      .routes = (trilha_route_policy)read_choice(job, "routes", trilha_route_policy_names, TRILHA_ROUTES_COUNT),
      .only_enqueues = trilha_job_flag(job, "onlyEnqueues"),
      .dry_run = trilha_job_flag(job, "dryRun"),
      .former_line = trilha_job_string(job, "formerLine")};
  return TRILHA_OK;
}

static trilha_status read_schedules(trilha_job *job, trilha_declaration *declaration, trilha_error *error) {
  trilha_job *given = trilha_job_items(job, "schedules", &declaration->schedule_count);
  trilha_recurring_definition *all = trilha_arena_array(&job->arena, declaration->schedule_count, sizeof *all);
  if (all == NULL) return trilha_error_no_memory(error);
  for (size_t i = 0; i < declaration->schedule_count; i++) {
    all[i] = (trilha_recurring_definition){.name = trilha_job_required(&given[i], "schedules.name"),
                                           .cron = trilha_job_required(&given[i], "schedules.cron"),
                                           .time_zone = trilha_job_required(&given[i], "schedules.timeZone"),
                                           .message_type = trilha_job_required(&given[i], "schedules.type")};
    (void)trilha_error_copy(&job->invalid, &given[i].invalid);
  }
  declaration->schedules = all;
  return TRILHA_OK;
}

static void placement_members(trilha_buffer *out, const trilha_placement *placement) {
  static const char *const past_names[] = {[TRILHA_PAST_STARTED] = "started", [TRILHA_PAST_IGNORED] = "ignored"};
  trilha_json_open_array(out, "runsAt");
  for (size_t i = 0; i < placement->count; i++) trilha_json_put_item(out, placement->runs_at[i]);
  trilha_json_close_array(out);
  trilha_json_put_text(out, "firstName", placement->first_name);
  trilha_json_put_text(out, "move", placement->move);
  trilha_json_put_text(out, "formerInbox", placement->former_inbox);
  trilha_json_put_string(out, "past", past_names[placement->past]);
}

static void route_members(trilha_buffer *out, const trilha_route_name *route) {
  trilha_json_put_text(out, "type", route->type_pattern);
  trilha_json_put_text(out, "destination", route->destination);
}

static void put_routes(trilha_buffer *out, const char *name, const trilha_route_name *routes, size_t count) {
  trilha_json_open_array(out, name);
  for (size_t i = 0; i < count; i++) TRILHA_JSON_PUT_OBJECT(out, route_members, &routes[i]);
  trilha_json_close_array(out);
}

static void result_members(trilha_buffer *out, const trilha_declared_result *result, size_t count) {
  trilha_json_open_array(out, "handlers");
  for (size_t i = 0; i < count; i++) TRILHA_JSON_PUT_OBJECT(out, placement_members, &result->placements[i]);
  trilha_json_close_array(out);
  put_routes(out, "missing", result->missing, result->missing_count);
  put_routes(out, "surplus", result->surplus, result->surplus_count);
  trilha_json_open_array(out, "liveSchedules");
  for (size_t i = 0; i < result->live_schedule_count; i++) trilha_json_put_item(out, result->live_schedules[i]);
  trilha_json_close_array(out);
  trilha_json_put_text(out, "build", result->build);
}

static trilha_status declare_handlers(trilha_job *job, trilha_error *error) {
  trilha_declaration declaration = {0};
  trilha_declared_result result;
  trilha_status status = read_declaration(job, &declaration, error);
  if (status == TRILHA_OK) status = read_schedules(job, &declaration, error);
  if (status == TRILHA_OK) status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK) status = trilha_outbox_declare(job->outbox, &declaration, &job->arena, &result, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&job->out, result_members, &result, declaration.count);
  return status;
}

const trilha_job_kind trilha_declare_jobs[] = {
    {"declareHandlers", declare_handlers,
     .arguments = TRILHA_JOB_OUTBOX "handlers handlers.role handlers.type handlers.name handlers.place "
                                    "handlers.formerly handlers.from handlers.formerPlace handlers.inbox "
                                    "handlers.otherInboxes routes onlyEnqueues dryRun formerLine "
                                    "schedules schedules.name schedules.cron schedules.timeZone schedules.type",
     .without_log = true},
    {0},
};
