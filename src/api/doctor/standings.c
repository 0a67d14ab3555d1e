/* doctor/standings: an outbox's destinations and waiting lanes, read once for all checks. */
#include "doctor/check.h"

enum { HEADS_MAX = 10000 }; /* lanes with one code whose causes are read */

/* Appends a row, with copies of the texts in it that the terminated list points to. */
static trilha_status keep(trilha_doctor *d, trilha_buffer *rows, const void *row, size_t size,
                          trilha_text *const *texts) {
  for (; *texts != NULL; texts++)
    if ((*texts)->data != NULL && ((*texts)->data = trilha_arena_copy(&d->standings.texts, **texts)) == NULL)
      return TRILHA_NO_MEMORY;
  trilha_buffer_append(rows, row, size);
  return rows->failed;
}

static trilha_status keep_standing(void *user, const trilha_outbox_standing *row) {
  trilha_doctor *d = user;
  trilha_outbox_standing s = *row;
  d->standings.has_lanes |= s.ready + s.waiting + s.leased + s.held + s.dead > 0;
  return keep(d, &d->standings.rows, &s, sizeof s,
              (trilha_text *[]){&s.destination, &s.held_because, &s.head_at, NULL});
}

static trilha_status keep_group(void *user, const trilha_outbox_blocked_group *row) {
  trilha_doctor *d = user;
  trilha_outbox_blocked_group g = *row;
  trilha_cause *cause = trilha_arena_alloc(&d->standings.texts, sizeof *cause);
  if (cause == NULL) return TRILHA_NO_MEMORY;
  *cause = *row->cause;
  g.cause = cause;
  return keep(d, &d->standings.groups, &g, sizeof g,
              (trilha_text *[]){&g.destination, &g.state, &g.code, &g.since, &g.error_text, &g.tenant_id,
                                &g.message_type, &g.failing_since, &g.next_at, &g.error_code, &cause->id,
                                &cause->error_class, &cause->location, NULL});
}

trilha_status trilha_doctor_read_groups(trilha_doctor *d, trilha_text tenant, trilha_error *error) {
  const trilha_outbox_blocked_filter filter = {.tenant_id = tenant, .by_cause = true, .heads_max = HEADS_MAX};
  return trilha_outbox_blocked(d->outbox, &filter, keep_group, d, error);
}

const trilha_outbox_blocked_group *trilha_doctor_group_at(const trilha_doctor *d, size_t index) {
  const trilha_outbox_blocked_group *groups = (const void *)d->standings.groups.data;
  return index < d->standings.groups.size / sizeof *groups ? &groups[index] : NULL;
}

int64_t trilha_doctor_waiting(const trilha_doctor *d, trilha_text destination, trilha_wait_reason reason) {
  const trilha_outbox_blocked_group *group;
  int64_t lanes = 0;
  for (size_t i = 0; (group = trilha_doctor_group_at(d, i)) != NULL; i++)
    if (group->wait_reason == reason && trilha_text_equal(group->destination, destination)) lanes += group->lanes;
  return lanes;
}

trilha_status trilha_doctor_each_standing(trilha_doctor *d, trilha_outbox_standing_visit visit, void *user,
                                          trilha_error *error) {
  trilha_status status = TRILHA_OK;
  if (!d->standings.is_read) {
    trilha_doctor_forget_standings(d);
    status = trilha_outbox_status(d->outbox, keep_standing, d, error);
    if (status == TRILHA_OK && d->standings.has_lanes) status = trilha_doctor_read_groups(d, (trilha_text){0}, error);
    d->standings.is_read = status == TRILHA_OK;
  }
  const trilha_outbox_standing *rows = (const void *)d->standings.rows.data;
  for (size_t i = 0; status == TRILHA_OK && i < d->standings.rows.size / sizeof *rows; i++)
    status = visit(user, &rows[i]);
  return status;
}

void trilha_doctor_forget_standings(trilha_doctor *d) {
  trilha_buffer_done(&d->standings.rows);
  trilha_buffer_done(&d->standings.groups);
  trilha_arena_done(&d->standings.texts);
  d->standings = (trilha_doctor_standings){0};
}
