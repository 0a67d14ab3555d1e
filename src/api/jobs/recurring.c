/* jobs/recurring: the jobs with which a host runs its schedules. */
#include "outbox/recurring.h"
#include "jobs/jobs_internal.h"

#define OCCURRENCE "at tenant_id company_id message_type version origin payload"

static trilha_occurrence read_occurrence(trilha_job *job) {
  return (trilha_occurrence){.at_ms = trilha_job_integer(job, "at"),
                             .tenant_id = trilha_job_text(job, "tenant_id"),
                             .company_id = trilha_job_text(job, "company_id"),
                             .message_type = trilha_job_text(job, "message_type"),
                             .version = trilha_job_text(job, "version"),
                             .origin = trilha_job_text(job, "origin"),
                             .payload = trilha_job_text(job, "payload")};
}

static void state_members(trilha_buffer *out, const trilha_recurring_state *state) {
  trilha_json_put_number(out, "now", state->now_ms);
  trilha_json_put_number(out, "done", state->done_ms);
  trilha_json_put_number(out, "wait_ms", state->wait_ms);
}

static trilha_status step_schedule(trilha_job *job, trilha_error *error) {
  const trilha_recurring_definition schedule = {.name = trilha_job_required(job, "name"),
                                                .cron = trilha_job_required(job, "cron"),
                                                .time_zone = trilha_job_required(job, "timeZone")};
  const trilha_occurrence due = read_occurrence(job);
  const int64_t next_ms = trilha_job_integer(job, "next");
  trilha_recurring_state state = {0};
  trilha_status status = trilha_job_open_outbox(job, error);
  if (status == TRILHA_OK && next_ms != 0)
    status = trilha_recurring_advance(job->outbox, &schedule, due.at_ms != 0 ? &due : NULL, next_ms, error);
  if (status == TRILHA_OK) status = trilha_recurring_read(job->outbox, &schedule, &state, error);
  if (status == TRILHA_OK) TRILHA_JSON_PUT_OBJECT(&job->out, state_members, &state);
  return status;
}

static trilha_status trigger_schedule(trilha_job *job, trilha_error *error) {
  const trilha_text name = trilha_job_required(job, "name");
  const trilha_occurrence occurrence = read_occurrence(job);
  const trilha_status status = trilha_job_open_outbox(job, error);
  return status == TRILHA_OK ? trilha_recurring_trigger(job->outbox, name, &occurrence, error) : status;
}

const trilha_job_kind trilha_recurring_jobs[] = {
    {"stepSchedule", step_schedule, .arguments = TRILHA_JOB_OUTBOX "name cron timeZone next " OCCURRENCE,
     .without_log = true},
    {"triggerSchedule", trigger_schedule, .arguments = TRILHA_JOB_OUTBOX "name " OCCURRENCE, .without_log = true},
    {0},
};
