/* doctor/failed_heads: see failed_heads.h. */
#include "doctor/failed_heads.h"

#include "trilha/outbox_browse.h"

/* An absent tenant matches any. */
static const trilha_failed_head *find(const trilha_failed_heads *heads, trilha_text destination, trilha_text tenant,
                                      trilha_text code) {
  for (const trilha_failed_head *head = heads->items; head < heads->items + heads->count; head++)
    if (trilha_text_equal(head->destination, destination) && trilha_text_equal(head->code, code) &&
        (tenant.data == NULL || trilha_text_equal(head->tenant, tenant)))
      return head;
  return NULL;
}

static trilha_text keep(const trilha_failed_heads *heads, trilha_text text) {
  return trilha_text_of(trilha_arena_copy(heads->arena, text));
}

static trilha_status note_lane(void *user, const trilha_outbox_lane *lane) {
  trilha_failed_heads *heads = user;
  if (heads->count == TRILHA_FAILED_HEADS_KEPT || lane->error_code.data == NULL || lane->message_id.data == NULL ||
      find(heads, lane->destination, lane->tenant_id, lane->error_code) != NULL)
    return TRILHA_OK;
  heads->items[heads->count++] = (trilha_failed_head){.destination = keep(heads, lane->destination),
                                                      .tenant = keep(heads, lane->tenant_id),
                                                      .code = keep(heads, lane->error_code),
                                                      .message_id = keep(heads, lane->message_id)};
  return TRILHA_OK;
}

static trilha_status note_attempt(void *user, const trilha_outbox_attempt *attempt) {
  trilha_failed_head *head = user;
  if (trilha_text_equal(attempt->destination, head->destination) && attempt->attempt > head->failures)
    head->failures = attempt->attempt;
  return TRILHA_OK;
}

void trilha_failed_heads_read(trilha_failed_heads *heads, trilha_outbox *outbox, const char *lane_status,
                              trilha_arena *arena) {
  *heads = (trilha_failed_heads){.arena = arena};
  const trilha_outbox_lanes_filter failed = {.status = trilha_text_of(lane_status)};
  trilha_status status = trilha_outbox_lanes(outbox, &failed, note_lane, heads, NULL);
  for (size_t i = 0; status == TRILHA_OK && i < heads->count; i++)
    status = trilha_outbox_attempts(outbox, heads->items[i].message_id, note_attempt, &heads->items[i], NULL);
}

void trilha_failed_heads_cite(const trilha_failed_heads *heads, trilha_doctor *d) {
  const trilha_failed_head *head = find(heads, d->about.destination, d->about.tenant, d->about.code);
  if (head == NULL) return;
  d->about.message_id = head->message_id;
  if (head->failures == 0) return;
  trilha_doctor_evidence(d, "Failed calls of the message %.*s: %lld", "Chamadas com falha da mensagem %.*s: %lld",
                         TEXT_ARGUMENTS(head->message_id), (long long)head->failures);
}
