/* store/kafka: what a consumer that is fed from Kafka keeps in its own store. Thread-safe. */
#ifndef TRILHA_STORE_KAFKA_H
#define TRILHA_STORE_KAFKA_H

#include "store/delivery.h"
#include "trilha/kafka.h"

/* One partition as one consumer group reads it. */
typedef struct trilha_kafka_partition {
  trilha_text colonia, grupo, topic;
  int64_t number;
} trilha_kafka_partition;

/* A record that a position has passed. */
typedef struct trilha_kafka_anchor {
  int64_t offset; /* -1: none */
  int64_t hash;   /* 0: no record is at that offset */
} trilha_kafka_anchor;

typedef struct trilha_kafka_anchors {
  trilha_kafka_anchor checked; /* the newest one that the broker was seen to still have */
  int64_t checked_end;         /* the partition's end at that check */
  trilha_kafka_anchor last;
} trilha_kafka_anchors;

enum { TRILHA_KAFKA_CLUSTER_SIZE = 128 };

/* The stored problems that a position's next holder must know. The queries have these numbers. */
typedef enum trilha_kafka_stop {
  TRILHA_KAFKA_STOP_NONE = 0,
  TRILHA_KAFKA_STOP_OFFSET_LOST = 1,
  TRILHA_KAFKA_STOP_OFFSET_GONE = 2, /* this and the next last until an operator moves it */
  TRILHA_KAFKA_STOP_TOPIC_REPLACED = 3
} trilha_kafka_stop;

/* A position as it is stored. */
typedef struct trilha_kafka_state {
  int64_t next_offset; /* -1: none */
  int64_t end_offset;
  int64_t attempt;      /* recorded for the record at next_offset; 0: none */
  int64_t token;        /* 0: nobody held it */
  int64_t moved_from;   /* next_offset before an operator's move that no member has seen; -1: there is none */
  int64_t replay_until; /* records below it are delivered even if they were before */
  trilha_kafka_anchors anchors;
  bool unreleased, in_kafka;
  trilha_kafka_stop stop;
  char cluster[TRILHA_KAFKA_CLUSTER_SIZE]; /* empty: unknown */
} trilha_kafka_state;

/* What a member watches while it holds a partition, or waits for one. */
typedef struct trilha_kafka_hold {
  trilha_kafka_partition partition;
  int64_t next_offset, token;
  bool moved;              /* by an operator */
  trilha_text busy_member; /* its holder, if that is alive and in a long handler call; else absent */
} trilha_kafka_hold;
typedef void (*trilha_kafka_hold_visit)(void *user, const trilha_kafka_hold *hold);

/* What identifies the copy of an event that its dead letter refers to. */
typedef struct trilha_kafka_copy_key {
  unsigned char event_id[16];
  unsigned char alias[16]; /* the copy's id if the log has another event under event_id */
  trilha_text origem;
} trilha_kafka_copy_key;

typedef struct trilha_kafka_ids {
  const unsigned char (*ids)[16];
  const int64_t *sequences; /* of a forwarded event, its number in the publisher's log; else 0 */
  size_t count;
  const trilha_kafka_copy_key *copies; /* only for `seen`; NULL: the ids are those of this log's events */
} trilha_kafka_ids;

typedef struct trilha_kafka_move {
  trilha_kafka_partition partition;
  int64_t token;
  int64_t from_offset; /* was stored before; a store that is behind it has lost writes, and refuses the move */
  int64_t next_offset;
  int64_t end_offset;
  int64_t record_us; /* when the last record that was read was written; 0: unknown */
  int64_t attempt;   /* about to begin on the record at next_offset; 0: none */
  trilha_kafka_anchors anchors;
  bool in_kafka; /* Kafka has had a committed offset of this partition */
  bool release;
  bool unflushed;   /* commit without waiting for fsync or a standby */
  bool same_server; /* refuse it if the store has failed over or restarted since the claim */
  trilha_kafka_ids handled;
} trilha_kafka_move;

/* One record that a handler finishes in its own transaction, ahead of the position. */
typedef struct trilha_kafka_finish {
  trilha_kafka_partition partition;
  int64_t token, offset;
  int64_t call; /* counts the record's calls, from 1 */
  const unsigned char *event_id;
  trilha_text tipo;
  bool deduplicate; /* also record the id as handled */
} trilha_kafka_finish;

/* A consumer's types in one topic. */
typedef struct trilha_kafka_types {
  const trilha_text *names;
  int64_t *offsets; /* in one partition, the offset from which each is due */
  size_t count;
} trilha_kafka_types;

typedef struct trilha_kafka_seeds {
  trilha_kafka_partition topic;
  trilha_text group_mark;   /* from the name of a member's lease */
  trilha_kafka_types types; /* without offsets */
  /* For each partition, where a new group begins, and where a new type of an existing group does. */
  const int64_t *group_offsets, *type_offsets;
  size_t partitions;
} trilha_kafka_seeds;

/* How a new holder starts. Other types than its own wait at the position that it found. A reset removes the
 * partition's window entries in the same transaction, and so does the first start after a move that was not forward. */
typedef struct trilha_kafka_start_at {
  const trilha_kafka_move *at;
  trilha_kafka_types types;
  int64_t reset; /* replaces the offsets of the other types; -1: they stay */
  int64_t replay_until, lost_records;
  trilha_text cluster;
  trilha_text problem; /* absent: none */
} trilha_kafka_start_at;

/* Each call waits for at most the store's lock timeout. */
typedef struct trilha_kafka_operations {
  /* Gives the group the positions and types that it lacks. *ret_fresh: it had no position in the topic. */
  trilha_status (*seed)(trilha_store *store, const trilha_kafka_seeds *seeds, bool *ret_fresh, trilha_error *err);
  /* Returns what the previous holder left. From now on the position's token is the larger of `token` and the previous
   * one plus 1. `member` is the grupo of the holder's lease. */
  trilha_status (*claim)(trilha_store *store, const trilha_kafka_partition *partition, int64_t token,
                         trilha_text member, trilha_kafka_state *ret_state, trilha_error *err);
  /* Fills types->offsets, with 0 for a type that the partition has never had. The name "*" gives its position. */
  trilha_status (*type_offsets)(trilha_store *store, const trilha_kafka_partition *partition,
                                const trilha_kafka_types *types, trilha_error *err);
  /* This and the next four return CONFLICT (LEASE_LOST) if another token has claimed the position. */
  trilha_status (*start)(trilha_store *store, const trilha_kafka_start_at *start, trilha_error *err);
  /* Moves the position and records the ids in one transaction. */
  trilha_status (*advance)(trilha_store *store, const trilha_kafka_move *move, trilha_error *err);
  /* The same in the caller's open transaction (PGconn * or sqlite3 *). Also refused if the events were handled. */
  trilha_status (*advance_in)(trilha_store *store, void *connection, const trilha_kafka_move *move, trilha_error *err);
  /* In the caller's open transaction. Refused if the record is finished, this call of it was fenced, or the store has
   * failed over or restarted since the claim. */
  trilha_status (*finish_in)(trilha_store *store, void *connection, const trilha_kafka_finish *record,
                             trilha_error *err);
  /* Waits for open transactions, and adds 1 to the token so that no late one commits. */
  trilha_status (*fence)(trilha_store *store, const trilha_kafka_partition *partition, int64_t token,
                         int64_t *ret_next_offset, trilha_error *err);
  /* Visits the partition or, without a topic, all of the group's. The visitor must not call the store. */
  trilha_status (*holds)(trilha_store *store, const trilha_kafka_partition *partition, trilha_kafka_hold_visit visit,
                         void *user, trilha_error *err);
  /* Notes a problem at each of the group's positions that has none, until its next start. */
  trilha_status (*note_problem)(trilha_store *store, const trilha_kafka_partition *group, trilha_text code,
                                trilha_error *err);
  /* For each of the distinct ids, whether the group has handled it. A dead letter counts if the colony has no other
   * group. */
  trilha_status (*seen)(trilha_store *store, const trilha_kafka_partition *group, const trilha_kafka_ids *ids,
                        bool *ret_seen, trilha_error *err);
  trilha_status (*set_aside)(trilha_store *store, const trilha_kafka_set_aside *record, trilha_error *err);
  /* Deletes up to `limit` of the colony's ids, and of all set-aside records, that are older than these ages. */
  trilha_status (*purge)(trilha_store *store, trilha_text colonia, int64_t inbox_s, int64_t set_aside_s, int64_t limit,
                         int64_t *ret_deleted, trilha_error *err);
} trilha_kafka_operations;

#endif
