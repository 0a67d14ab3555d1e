/* store/kafka: what a consumer that is fed from Kafka keeps in its own store. Room: store. Thread-safe. */
#ifndef TRILHA_STORE_KAFKA_H
#define TRILHA_STORE_KAFKA_H

#include "store/delivery.h"
#include "trilha/kafka.h"

/* One partition as one consumer group reads it. */
typedef struct trilha_kafka_partition {
  trilha_text colonia, grupo, topic;
  int64_t number;
} trilha_kafka_partition;

/* What its previous holder left. */
typedef struct trilha_kafka_claimed {
  int64_t next_offset; /* -1: none */
  int64_t attempt;     /* recorded for the record at next_offset; 0: none */
  int64_t token;       /* 0: nobody held it */
  bool unreleased, in_kafka;
} trilha_kafka_claimed;

typedef struct trilha_kafka_move {
  trilha_kafka_partition partition;
  int64_t token;
  int64_t next_offset; /* -1: only wait for open transactions, and add 1 to the token so that no late one commits */
  int64_t end_offset;
  int64_t record_us; /* when the last record that was read was written; 0: unknown */
  int64_t attempt;   /* about to begin on the record at next_offset; 0: none */
  bool in_kafka;     /* Kafka has had a committed offset of this partition */
  bool release;
  const unsigned char (*handled)[16];
  size_t handled_count;
} trilha_kafka_move;

typedef struct trilha_kafka_position {
  trilha_kafka_partition partition;
  int64_t next_offset, end_offset;
  int64_t behind_since_us; /* INT64_MIN: it is not behind */
  int64_t updated_at_us;
  trilha_text holder;     /* absent: nobody with a live lease */
  trilha_running running; /* the holder's handler call, which delays all its partitions */
} trilha_kafka_position;
typedef trilha_status (*trilha_kafka_position_visit)(void *user, const trilha_kafka_position *position,
                                                     trilha_error *err);

/* Each call waits for at most the store's lock timeout. */
typedef struct trilha_kafka_operations {
  /* Gives the group one position for each partition of the topic, unless it has any. */
  trilha_status (*seed)(trilha_store *store, const trilha_kafka_partition *topic, const int64_t *offsets, size_t count,
                        trilha_error *err);
  /* From now on the position's token is the larger of `token` and the previous one plus 1. `member` is the grupo of the
   * holder's lease. */
  trilha_status (*claim)(trilha_store *store, const trilha_kafka_partition *partition, int64_t token,
                         trilha_text member, trilha_kafka_claimed *ret_claimed, trilha_error *err);
  /* Moves the position and records the ids in one transaction. CONFLICT (LEASE_LOST): another token has claimed it. */
  trilha_status (*advance)(trilha_store *store, const trilha_kafka_move *move, int64_t *ret_next_offset,
                           trilha_error *err);
  /* The same in the caller's open transaction (PGconn * or sqlite3 *). Also refused if an id is recorded already. */
  trilha_status (*advance_in)(trilha_store *store, void *connection, const trilha_kafka_move *move, trilha_error *err);
  /* For each of the distinct ids, whether the colony has handled it or has a dead letter for it. */
  trilha_status (*seen)(trilha_store *store, trilha_text colonia, const unsigned char (*ids)[16], size_t count,
                        bool *ret_seen, trilha_error *err);
  trilha_status (*set_aside)(trilha_store *store, const trilha_kafka_set_aside *record, trilha_error *err);
  trilha_status (*set_aside_list)(trilha_store *store, trilha_text colonia, int64_t limit,
                                  trilha_kafka_set_aside_visit visit, void *user, trilha_error *err);
  /* Raises the partition's end for every group. */
  trilha_status (*note_end)(trilha_store *store, trilha_text topic, int64_t partition, int64_t end_offset,
                            trilha_error *err);
  /* Deletes up to `limit` of the colony's ids, and of all set-aside records, that are older than these ages. */
  trilha_status (*purge)(trilha_store *store, trilha_text colonia, int64_t inbox_s, int64_t set_aside_s, int64_t limit,
                         int64_t *ret_deleted, trilha_error *err);
  /* By colony, group, topic and partition; `colonia` absent: all. The visitor must not call the store. */
  trilha_status (*positions)(trilha_store *store, trilha_text colonia, trilha_kafka_position_visit visit, void *user,
                             trilha_error *err);
} trilha_kafka_operations;

#endif
