/* consumer/kafka/repeats: which records a group has had already, by their type's offset, their entry or their id. */
#include "base/hash.h"
#include "consumer/kafka/handover.h"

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

/* The identity of an event from Trilha is its id, so its alias is that id inverted, as a UUID of version 8. Dead
 * letters refer to aliases, so this must never change. */
trilha_kafka_copy_key trilha_kafka_copy_key_of(const trilha_event_row *row, const unsigned char identity[16]) {
  trilha_kafka_copy_key key = {.origem = row->origem};
  memcpy(key.event_id, row->event_id, sizeof key.event_id);
  memcpy(key.alias, identity, sizeof key.alias);
  if (memcmp(key.alias, key.event_id, sizeof key.alias) != 0) return key;
  for (size_t i = 0; i < sizeof key.alias; i++) key.alias[i] ^= 0xff;
  key.alias[6] = (key.alias[6] & 0x0f) | 0x80;
  key.alias[8] = (key.alias[8] & 0x3f) | 0x80;
  return key;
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

/* Passes the events of these types whose ids the group has. */
static trilha_status drop_seen(const trilha_kafka_feed *f, trilha_kafka_run *run, trilha_text grupo, uint64_t types,
                               trilha_error *err) {
  unsigned char ids[TRILHA_KAFKA_RUN_RECORDS][16];
  int64_t sequences[TRILHA_KAFKA_RUN_RECORDS];
  trilha_kafka_item *asked[TRILHA_KAFKA_RUN_RECORDS];
  bool seen[TRILHA_KAFKA_RUN_RECORDS];
  trilha_kafka_copy_key *copies = trilha_arena_alloc(&run->arena, (run->count + 1) * sizeof *copies);
  if (copies == NULL) return trilha_error_no_memory(err);
  size_t count = 0;
  for (size_t i = 0; i < run->count; i++) {
    trilha_kafka_item *item = &run->items[i];
    if (item->kind != TRILHA_KAFKA_EVENT || !trilha_kafka_has_id(f, run->from, item)) continue;
    if (types != UINT64_MAX && (trilha_kafka_type_bit(f->consumer, item->row.tipo) & types) == 0) continue;
    memcpy(ids[count], item->identity, sizeof *ids);
    sequences[count] = item->log_sequence;
    copies[count] = trilha_kafka_copy_key_of(&item->row, item->identity);
    asked[count++] = item;
  }
  if (count == 0) return TRILHA_OK;
  const trilha_kafka_ids list = {(const unsigned char(*)[16])ids, sequences, count, copies};
  const trilha_kafka_partition group = {f->consumer->options.colonia, grupo};
  const trilha_status status = f->op->seen(f->consumer->store, &group, &list, seen, err);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    if (seen[i]) asked[i]->kind = TRILHA_KAFKA_PASS;
  return status;
}

/* A group from which this one took types over, so recently that its ids may still be stored. */
typedef struct predecessor {
  trilha_text grupo;
  uint64_t types;
  struct predecessor *next;
} predecessor;

typedef struct predecessors {
  const trilha_kafka_feed *feed;
  trilha_arena *arena;
  predecessor *first;
} predecessors;

static trilha_status take_predecessor(void *user, const trilha_sql_kafka_predecessors_row *row, trilha_error *err) {
  predecessors *list = user;
  if (list->first == NULL || !trilha_text_equal(list->first->grupo, row->grupo)) {
    predecessor *added = trilha_arena_alloc(list->arena, sizeof *added);
    const char *grupo = trilha_arena_copy(list->arena, row->grupo);
    if (added == NULL || grupo == NULL) return trilha_error_no_memory(err);
    *added = (predecessor){.grupo = trilha_text_of(grupo), .next = list->first};
    list->first = added;
  }
  list->first->types |= trilha_kafka_type_bit(list->feed->consumer, row->tipo);
  return TRILHA_OK;
}

static trilha_status list_predecessors(predecessors *list, trilha_error *err) {
  const trilha_consumer *c = list->feed->consumer;
  const trilha_sql_kafka_predecessors_params params = {
      .colonia = c->options.colonia, .grupo = c->options.grupo, .age_s = list->feed->settings->deduplicate_s};
  const trilha_statement_call call = trilha_sql_kafka_predecessors(&params, take_predecessor, list);
  return trilha_statement_on_log(c->store, call, err);
}

trilha_status trilha_kafka_find_predecessors(trilha_kafka_feed *f, trilha_error *err) {
  predecessors list = {f, &f->arena};
  const trilha_status status = list_predecessors(&list, err);
  f->has_predecessors = list.first != NULL;
  return status;
}

trilha_status trilha_kafka_drop_repeats(const trilha_kafka_feed *f, trilha_kafka_run *run,
                                        const trilha_kafka_run *before, trilha_error *err) {
  const unsigned char *set[ID_SLOTS] = {NULL};
  for (size_t i = 0; before != NULL && i < before->count; i++)
    if (before->items[i].kind == TRILHA_KAFKA_EVENT) add_id(set, before->items[i].identity);
  for (size_t i = 0; i < run->count; i++) {
    trilha_kafka_item *item = &run->items[i];
    if (item->kind == TRILHA_KAFKA_EVENT && is_finished(run->from, item)) item->kind = TRILHA_KAFKA_PASS;
    if (item->kind != TRILHA_KAFKA_EVENT || !trilha_kafka_has_id(f, run->from, item)) continue;
    if (!add_id(set, item->identity) || trilha_kafka_window_has(f, item->identity)) item->kind = TRILHA_KAFKA_PASS;
  }
  predecessors list = {f, &run->arena}; /* read for each run, since one of them may have begun to share a type */
  trilha_status status = drop_seen(f, run, f->consumer->options.grupo, UINT64_MAX, err);
  if (status == TRILHA_OK && f->has_predecessors) status = list_predecessors(&list, err);
  for (const predecessor *p = list.first; status == TRILHA_OK && p != NULL; p = p->next)
    status = drop_seen(f, run, p->grupo, p->types, err);
  return status == TRILHA_OK ? trilha_kafka_drop_passed_on_log(f, run, err) : status;
}
