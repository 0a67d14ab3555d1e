/* consumer/kafka/repeats: which records a group has had already, by their type's offset, their entry or their id. */
#include "base/hash.h"
#include "consumer/kafka/kafka_internal.h"

enum { ID_SLOTS = 4096 }; /* a power of two, and twice the ids of two runs */

bool trilha_kafka_is_due(const trilha_kafka_feed *f, const trilha_kafka_assigned *a, trilha_text type, int64_t offset) {
  const trilha_consumer *c = f->consumer;
  for (size_t i = 0; i < c->options.type_count; i++)
    if (trilha_text_equal(c->types[i], type)) return offset >= a->due_from[i] || offset < a->replay_until;
  return false;
}

bool trilha_kafka_has_id(const trilha_kafka_feed *f, const trilha_kafka_assigned *a, const trilha_kafka_item *item) {
  return item->again || (f->settings->deduplicate_s != 0 && item->offset >= a->replay_until);
}

static bool is_finished(const trilha_kafka_assigned *a, const trilha_kafka_item *item) {
  const trilha_kafka_entry *entry = item->again ? NULL : trilha_kafka_entry_of(a, item);
  return entry != NULL && entry->finished;
}

/* Returns whether the id was not in the set. */
static bool add_id(const unsigned char *set[ID_SLOTS], const unsigned char *id) {
  size_t at = trilha_hash_bytes(id, 16, 0) % ID_SLOTS;
  while (set[at] != NULL && memcmp(set[at], id, 16) != 0) at = (at + 1) % ID_SLOTS;
  const bool absent = set[at] == NULL;
  set[at] = id;
  return absent;
}

trilha_status trilha_kafka_drop_repeats(const trilha_kafka_feed *f, trilha_kafka_run *run,
                                        const trilha_kafka_run *before, trilha_error *err) {
  const unsigned char *set[ID_SLOTS] = {NULL};
  unsigned char ids[TRILHA_KAFKA_RUN_RECORDS][16];
  int64_t sequences[TRILHA_KAFKA_RUN_RECORDS];
  trilha_kafka_item *asked[TRILHA_KAFKA_RUN_RECORDS];
  bool seen[TRILHA_KAFKA_RUN_RECORDS];
  size_t count = 0;
  for (size_t i = 0; before != NULL && i < before->count; i++)
    if (before->items[i].kind == TRILHA_KAFKA_EVENT) add_id(set, before->items[i].identity);
  for (size_t i = 0; i < run->count; i++) {
    trilha_kafka_item *item = &run->items[i];
    if (item->kind == TRILHA_KAFKA_EVENT && is_finished(run->from, item)) item->kind = TRILHA_KAFKA_PASS;
    if (item->kind != TRILHA_KAFKA_EVENT || !trilha_kafka_has_id(f, run->from, item)) continue;
    if (!add_id(set, item->identity) || trilha_kafka_window_has(f, item->identity)) {
      item->kind = TRILHA_KAFKA_PASS;
      continue;
    }
    memcpy(ids[count], item->identity, sizeof *ids);
    sequences[count] = item->log_sequence;
    asked[count++] = item;
  }
  if (count == 0) return TRILHA_OK;
  const trilha_kafka_ids list = {(const unsigned char(*)[16])ids, sequences, count};
  const trilha_status status = f->op->seen(f->consumer->store, &run->from->at.partition, &list, seen, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    if (seen[i]) asked[i]->kind = TRILHA_KAFKA_PASS;
  return status;
}
