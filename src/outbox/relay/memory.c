/* relay/memory: bounds the payloads that all relays of a process hold (docs/adr/0027-how-many-lanes.md).
 *
 * A round may hold half of what the other rounds leave of TRILHA_RELAY_BYTES_MAX, so a slow destination never takes it
 * all. One tenant gets half of that, and so does one fetch. Sizes are unknown before a fetch, so the store stops at
 * that limit, and the worker gives back the lanes that were not read. Later claims ask for as many lanes as would fit.
 *
 * A round's limit falls when others take bytes, so a slow tenant can come to hold all of it. Each round therefore has
 * SPARE_BYTES beyond its limit, and a fetch reads its first message whatever its size. */
#include <stdlib.h>

#include "policy/bounds.h"
#include "relay/relay_internal.h"

enum {
  SPARE_BYTES = 1 << 20,
  LARGE_BYTES = 4096 /* copying a smaller payload would cost more than its memory is worth */
};

static int64_t limit_of(const trilha_relay_round *round) {
  return most(SPARE_BYTES, (TRILHA_RELAY_BYTES_MAX - (trilha_relay_bytes_in_flight() - round->bytes)) / 2);
}

typedef struct allowance {
  int64_t bytes; /* of the next fetch; 0: there may be none */
  bool is_spare;
} allowance;

static allowance allowance_of(const trilha_relay_round *round) {
  const int64_t limit = limit_of(round), left = limit - round->bytes, spare = SPARE_BYTES - round->spare_bytes;
  if (left > SPARE_BYTES) return (allowance){.bytes = least(left, limit / 2)};
  return (allowance){.bytes = spare < 0 ? 0 : most(1, least(spare, SPARE_BYTES / 2)), .is_spare = true};
}

size_t trilha_relay_memory_room(const trilha_relay_round *round) {
  const int64_t bytes = allowance_of(round).bytes;
  return bytes == 0 ? 0 : (size_t)most(1, bytes / most(1, round->lane_bytes));
}

void trilha_relay_memory_divide(const trilha_relay_round *round, trilha_lanes *lanes) {
  const int64_t limit = limit_of(round);
  lanes->tenant_bytes = limit / 2;
  lanes->concurrency = least(lanes->concurrency, most(2, limit / most(1, round->lane_bytes)));
}

int64_t trilha_relay_memory_reserve(const trilha_relay_round *round, trilha_relay_group *group) {
  const allowance allowed = allowance_of(round);
  const int64_t bytes = most(1, allowed.bytes); /* another round may have come first since the claim */
  group->is_spare = allowed.is_spare;
  trilha_relay_add_bytes_in_flight(bytes);
  return bytes;
}

void trilha_relay_memory_unreserve(int64_t bytes) {
  trilha_relay_add_bytes_in_flight(-bytes);
}

/* --- a group's lanes ---------------------------------------------------------------------------------------------- */

/* Copies the row's texts to `to`, or only measures them if that is NULL. Returns their size. */
static size_t move_texts(trilha_outbox_row *row, char *to) {
  enum { TEXTS = 7 };
  trilha_text *const texts[TEXTS] = {&row->company_id,  &row->message_type, &row->version, &row->origin,
                                     &row->traceparent, &row->payload,      &row->held_by};
  size_t size = 0;
  for (size_t i = 0; i < TEXTS; i++) {
    if (texts[i]->data == NULL) continue;
    if (to != NULL) {
      texts[i]->data = memcpy(to + size, texts[i]->data, texts[i]->size);
      to[size + texts[i]->size] = '\0';
    }
    size += texts[i]->size + 1;
  }
  return size;
}

/* False: no memory, and the lane is unchanged. */
static bool own_texts(trilha_sending *lane) {
  size_t size = 0;
  for (size_t i = 0; i < lane->count; i++) size += move_texts(&lane->messages[i], NULL);
  if (size == 0) return true;
  char *to = lane->texts = malloc(size);
  for (size_t i = 0; to != NULL && i < lane->count; i++) to += move_texts(&lane->messages[i], to);
  return lane->texts != NULL;
}

/* Otherwise one slow lane would keep the payloads of its whole claim. */
static void separate_lanes(trilha_relay_group *group) {
  for (size_t i = 0; i < group->count; i++)
    if (!own_texts(&group->lanes[i])) return;
  trilha_arena_done(&group->fetched);
}

void trilha_relay_memory_hold(trilha_relay_round *round, trilha_relay_group *group) {
  int64_t read = 0;
  bool has_large = false;
  for (trilha_sending *lane = group->lanes; lane < group->lanes + group->count; lane++) {
    int64_t bytes = 0;
    for (size_t i = 0; i < lane->count; i++) {
      bytes += (int64_t)lane->messages[i].payload.size;
      has_large |= lane->messages[i].payload.size >= LARGE_BYTES;
    }
    trilha_ticket_note_bytes(&lane->ticket, bytes);
    read += lane->count > 0;
  }
  round->bytes += (int64_t)group->bytes;
  if (group->is_spare) round->spare_bytes += (int64_t)group->bytes;
  trilha_relay_add_bytes_in_flight((int64_t)group->bytes);
  if (read > 0) round->lane_bytes = (int64_t)group->bytes / read;
  if (has_large && read > 1) separate_lanes(group);
}

void trilha_relay_memory_release(trilha_sending *lane) {
  lane->round->bytes -= lane->ticket.bytes;
  if (lane->group->is_spare) lane->round->spare_bytes -= lane->ticket.bytes;
  trilha_relay_add_bytes_in_flight(-lane->ticket.bytes);
  free(lane->texts);
}
