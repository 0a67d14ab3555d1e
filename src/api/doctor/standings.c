/* doctor/standings: the state of an outbox's destinations, read once for all checks, because that reads every lane. */
#include "doctor/check.h"

static trilha_status keep_standing(void *user, const trilha_outbox_standing *row) {
  trilha_doctor *d = user;
  trilha_outbox_standing kept = *row;
  trilha_text *const texts[] = {&kept.destination, &kept.held_because, &kept.head_at};
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
    if (texts[i]->data != NULL && (texts[i]->data = trilha_arena_copy(&d->standings.texts, *texts[i])) == NULL)
      return TRILHA_NO_MEMORY;
  trilha_buffer_append(&d->standings.rows, &kept, sizeof kept);
  return d->standings.rows.failed;
}

trilha_status trilha_doctor_each_standing(trilha_doctor *d, trilha_outbox_standing_visit visit, void *user,
                                          trilha_error *error) {
  trilha_status status = TRILHA_OK;
  if (!d->standings.is_read) {
    trilha_doctor_forget_standings(d);
    status = trilha_outbox_status(d->outbox, keep_standing, d, error);
    d->standings.is_read = status == TRILHA_OK;
  }
  const trilha_outbox_standing *rows = (const void *)d->standings.rows.data;
  for (size_t i = 0; status == TRILHA_OK && i < d->standings.rows.size / sizeof *rows; i++)
    status = visit(user, &rows[i]);
  return status;
}

void trilha_doctor_forget_standings(trilha_doctor *d) {
  trilha_buffer_done(&d->standings.rows);
  trilha_arena_done(&d->standings.texts);
  d->standings = (trilha_doctor_standings){0};
}
