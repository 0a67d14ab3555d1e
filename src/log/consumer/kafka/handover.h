/* consumer/handover: a colony's progress on a type follows the type to another group, topic or feed.
 * Private header.
 *
 * A group holds a type while one of its offsets for the type is active, that is, advances with a position. A holder
 * simply continues. Any other consumer takes the type over:
 *
 *   1. It takes its lease, and waits for as long as another lease of the colony has the type.
 *   2. It parks the holder's offsets, which fences a member whose lease has expired.
 *   3. It raises its own offsets or cursor to what the colony has handled, and adopts the unfinished work.
 *
 * Each step can be repeated, and an offset is never above what the colony has handled, so a crash between them skips
 * nothing. Groups that already hold a type together, as a copied group does, share it: each gets all its events. Sets
 * of types have one bit for each of the consumer's types. */
#ifndef TRILHA_CONSUMER_KAFKA_HANDOVER_H
#define TRILHA_CONSUMER_KAFKA_HANDOVER_H

#include "consumer/kafka/kafka_internal.h"
#include "store/operator.h"

/* Where one group is with one of the consumer's types in one partition. */
typedef struct trilha_kafka_offset {
  size_t group; /* its index in the history */
  size_t type;
  trilha_text topic;
  int64_t partition, next, end;
  trilha_kafka_anchors anchors;
  bool active, retired;
  bool in_kafka;   /* Kafka has had an offset of the group in this partition */
  bool is_source;  /* the colony has read the type in this topic */
  bool is_planned; /* a member stored it while standing by, and the group has never read the partition */
} trilha_kafka_offset;

typedef struct trilha_kafka_group {
  trilha_text name;
  uint64_t known, held; /* types with an offset, and with an active one; another group's must not be retired */
  bool is_own, knows_other_types;
} trilha_kafka_group;

/* What the store has about the consumer's types in all of the colony's groups. */
typedef struct trilha_kafka_history {
  const trilha_consumer *consumer;
  trilha_arena arena;
  trilha_buffer group_memory, offset_memory;
  trilha_kafka_group *groups;
  trilha_kafka_offset *offsets; /* by group, topic and partition */
  size_t group_count, offset_count;
  uint64_t known;  /* to any group */
  uint64_t held;   /* by the consumer's group */
  uint64_t shared; /* by several other groups */
} trilha_kafka_history;

/* The consumer's types that the colony last read from Kafka. */
typedef struct trilha_kafka_fed {
  const trilha_consumer *consumer;
  uint64_t types;
  uint64_t positioned;                             /* their positions still exist */
  uint64_t ids_complete;                           /* the store has the id of every event that was handled there */
  uint64_t cursor_moved;                           /* their cursor was set after Kafka began to feed them */
  int64_t log_sequence[TRILHA_CONSUMER_TYPES_MAX]; /* where a new cursor would have started then */
} trilha_kafka_fed;

/* The other readers that a consumer waits for. */
typedef struct trilha_kafka_wait {
  uint64_t types;   /* those that they read; none: the wait is over */
  char holder[128]; /* one of them */
} trilha_kafka_wait;

static inline bool trilha_has_bit(uint64_t set, size_t index) {
  return (set >> index & 1) != 0;
}

/* history.c */
/* Release the history also after an error. */
trilha_status trilha_kafka_history_load(const trilha_consumer *c, trilha_kafka_history *h, trilha_error *err);
void trilha_kafka_history_done(trilha_kafka_history *h);
#define TRILHA_KAFKA_HISTORY_SCOPED __attribute__((cleanup(trilha_kafka_history_done))) trilha_kafka_history
trilha_status trilha_kafka_fed_load(const trilha_consumer *c, trilha_kafka_fed *ret_fed, trilha_error *err);
/* 0: the consumer does not have the type. */
uint64_t trilha_kafka_type_bit(const trilha_consumer *c, trilha_text tipo);
/* The npm package's subscriptions get every event beside a colony's consumers, so no type moves between them. */
#define TRILHA_KAFKA_SUBSCRIPTIONS_GROUP "inscrever"
bool trilha_kafka_feeds_subscriptions(const trilha_consumer *c);

/* handover.c */
/* Step 1, once. Call it with the lease. `h` is NULL for a consumer of the log. */
trilha_status trilha_kafka_await_readers(const trilha_consumer *c, const trilha_kafka_history *h,
                                         trilha_kafka_wait *ret_wait, trilha_error *err);
/* Step 2 for all other groups. A member also adopts their unfinished work. */
trilha_status trilha_kafka_park_others(const trilha_kafka_history *h, uint64_t types, bool retire, trilha_error *err);
/* All steps for a member that has its lease, unless it must still wait. */
trilha_status trilha_kafka_take_over(trilha_kafka_feed *f, trilha_kafka_wait *ret_wait, trilha_error *err);

/* seed.c: gives the group the positions and types that it lacks. Needs both clients. */
trilha_status trilha_kafka_seed(trilha_kafka_feed *f, trilha_error *err);

/* carry.c */
/* The types for which the consumer's group has offsets in the topic. */
uint64_t trilha_kafka_own_types_in(const trilha_kafka_history *h, const char *topic);
/* Sets f->former_types, and adds those topics to the settings. */
trilha_status trilha_kafka_find_former_topics(trilha_kafka_feed *f, const trilha_kafka_history *h, trilha_error *err);
/* UNAVAILABLE if another release has added such a topic since, so that the member starts again and reads it. */
trilha_status trilha_kafka_check_former_topics(const trilha_kafka_feed *f, trilha_error *err);
/* Gives the group offsets for the types that the colony has read before, in the topics where it has none. */
trilha_status trilha_kafka_seed_known(trilha_kafka_feed *f, const trilha_kafka_history *h, trilha_error *err);
/* Step 3 for offsets. Sets *lost if a topic was replaced while it had unread records. */
trilha_status trilha_kafka_carry(trilha_kafka_feed *f, const trilha_kafka_history *h, uint64_t types, bool *lost,
                                 trilha_error *err);

/* from_log.c */
/* Fills f->log. */
trilha_status trilha_kafka_read_cursors(trilha_kafka_feed *f, trilha_error *err);
/* Records that Kafka feeds these types, and fences the log's consumers. It has fed `earlier` ones before. */
trilha_status trilha_kafka_begin_feed(const trilha_kafka_feed *f, uint64_t types, uint64_t earlier, trilha_error *err);
/* Marks the events that the colony handled from the log as items to pass. */
trilha_status trilha_kafka_drop_passed_on_log(const trilha_kafka_feed *f, trilha_kafka_run *run, trilha_error *err);

/* unread.c: for the types that the colony last read from the log. KAFKA_LOG_UNREAD if their topics lack an unread
 * event. Needs f->log and the probe. */
trilha_status trilha_kafka_require_unread(trilha_kafka_feed *f, const trilha_kafka_history *h, trilha_error *err);

/* repeats.c: sets f->has_predecessors. */
trilha_status trilha_kafka_find_predecessors(trilha_kafka_feed *f, trilha_error *err);

/* to_log.c, for a consumer of the log. Both return USAGE (KAFKA_PROGRESS_UNKNOWN) if the handled ids are incomplete. */
/* Moves cursors that are about to be created to where Kafka began to feed their types. */
trilha_status trilha_kafka_place_new_cursors(trilha_consumer *c, trilha_cursor *cursors, size_t count,
                                             trilha_error *err);
/* All steps. Call it with the lease and the positions. */
trilha_status trilha_kafka_return_to_log(trilha_consumer *c, trilha_error *err);

#endif
