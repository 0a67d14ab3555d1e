/* consumer/kafka: what a group member's files share. Private header.
 *
 * Kafka assigns the partitions. The store fences them: a member claims each one's position with a new token, and
 * every later write of that position is refused under an older token. One owner: the thread in trilha_consumer_run().
 */
#ifndef TRILHA_CONSUMER_KAFKA_KAFKA_INTERNAL_H
#define TRILHA_CONSUMER_KAFKA_KAFKA_INTERNAL_H

#include "consumer/consumer_internal.h"
#include "consumer/kafka.h"
#include "consumer/lease_name.h"
#include "consumer/pool.h"
#include "kafka/client.h"
#include "kafka/cloudevent.h"
#include "store/kafka.h"

enum { TRILHA_KAFKA_RUN_RECORDS = TRILHA_CONSUMER_BATCH_MAX, TRILHA_KAFKA_GROUP_SIZE = 1024 };
enum { TRILHA_KAFKA_HELD_RECORDS = 2 * TRILHA_KAFKA_RUN_RECORDS }; /* a run and the next one */

static inline void trilha_kafka_destroy_list(rd_kafka_topic_partition_list_t **list) {
  rd_kafka_topic_partition_list_destroy(*list);
}
#define TRILHA_KAFKA_LIST_SCOPED __attribute__((cleanup(trilha_kafka_destroy_list))) rd_kafka_topic_partition_list_t

static inline bool trilha_kafka_is_out_of_range(rd_kafka_resp_err_t code) {
  return code == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET || code == RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE;
}

typedef enum trilha_kafka_progress {
  TRILHA_KAFKA_WAITING,     /* not claimed: its previous holder is still in a handler call */
  TRILHA_KAFKA_STOPPED,     /* claimed and not read: that would skip events */
  TRILHA_KAFKA_UNAVAILABLE, /* claimed and not checked yet: its leader gives no answer */
  TRILHA_KAFKA_READING
} trilha_kafka_progress;

/* How a position changes when it passes one or more records. */
typedef struct trilha_kafka_step {
  int64_t next_offset, record_us;
  trilha_kafka_anchor record; /* the last of them */
} trilha_kafka_step;

/* What is stored of a record that a concurrent member has begun, until the position passes it. */
typedef struct trilha_kafka_entry {
  int64_t offset;
  unsigned char identity[16];
  bool finished;
  int64_t failed_calls; /* calls up to this number can no longer confirm the delivery */
  int64_t attempt;      /* stored before a call that may end the process; 0: none */
} trilha_kafka_entry;

/* A partition that is assigned to this member. */
typedef struct trilha_kafka_assigned {
  trilha_kafka_move at; /* as it will be stored next, without ids */
  size_t topic;         /* its index in the settings */
  trilha_kafka_progress state;
  int64_t stored_next, stored_end, committed;
  bool unstored;                               /* its anchors or `in_kafka` have changed */
  int64_t due_from[TRILHA_CONSUMER_TYPES_MAX]; /* for each of the consumer's types, the first offset to deliver */
  int64_t replay_until;                        /* an operator moved back from here: no earlier record is a repeat */
  trilha_deadline silent_at, check_at;         /* when its anchors are checked before a delivery, and without one */
  int64_t crashed_attempt;                     /* in which the previous holder died, on the first record; 0: none */
  size_t suspects;                             /* so many of the next events may have been in flight when it died */
  int64_t suspects_end;                        /* none from this offset on was */
  size_t pending_suspects;                     /* as `suspects`, of its pending records */
  bool logged_unavailable;                     /* since its leader last answered */
  bool offset_vanished;                        /* from Kafka, so none is committed */
  bool reached_end;
  bool none_pending; /* it is known to have no record that others of its key must wait for */

  trilha_buffer entries; /* of trilha_kafka_entry, by offset, as they were when it was claimed */
  bool has_entries;      /* the store may have some */
  int64_t trimmed_below;
  int64_t marked_below;                   /* the store has an entry at the offset before this one */
  trilha_stream stream;                   /* its jobs in the window */
  struct trilha_kafka_job *unstored_jobs; /* those that were finished since its position was last stored */
  bool has_gap;                           /* jobs left its stream and were not stored, so no later one may be passed */
} trilha_kafka_assigned;

typedef struct trilha_kafka_held {
  rd_kafka_message_t *message; /* a record, or the end of its partition */
  trilha_kafka_assigned *from;
  trilha_kafka_headers *headers; /* NULL until the record is first read */
} trilha_kafka_held;

typedef enum trilha_kafka_kind {
  TRILHA_KAFKA_PASS, /* another type, a repeat, or no record */
  TRILHA_KAFKA_INVALID,
  TRILHA_KAFKA_EVENT
} trilha_kafka_kind;

/* What identifies a pending record, since a recreated topic has another one at its offset. */
typedef struct trilha_kafka_stamp {
  enum {
    TRILHA_KAFKA_WRITTEN_AT,  /* it waited, and `us` is its own timestamp */
    TRILHA_KAFKA_SET_ASIDE_AT /* an operator asked for it again, and it existed at `us` */
  } kind;
  int64_t us;
} trilha_kafka_stamp;

/* One record of the run that is being delivered. */
typedef struct trilha_kafka_item {
  trilha_kafka_kind kind;
  int64_t offset, next_offset, record_us;
  const char *code, *reason; /* of an invalid one */
  trilha_event_row row;
  unsigned char identity[16];        /* equal for repeats only; differs from the event id of some foreign events */
  int64_t log_sequence;              /* of a forwarded event; else 0 */
  bool again;                        /* it is behind the position, which stays; only its id shows that it was handled */
  bool foreign;                      /* another producer than Trilha wrote it */
  trilha_kafka_stamp pending_stamp;  /* with `again` */
  int64_t pending_attempt;           /* with `again`: in which a holder died on it; 0: none */
  bool waits;                        /* it is passed because it was stored as pending */
  const rd_kafka_message_t *message; /* NULL: the end of the partition, or a pending record that is gone */
  const trilha_kafka_headers *headers;
} trilha_kafka_item;

/* The first held records of one partition. */
typedef struct trilha_kafka_run {
  trilha_kafka_assigned *from;
  trilha_arena arena;
  trilha_kafka_item items[TRILHA_KAFKA_RUN_RECORDS];
  size_t count;
} trilha_kafka_run;

/* A pending record that can be delivered now. */
typedef struct trilha_kafka_due {
  trilha_kafka_assigned *from;
  int64_t offset;
  trilha_kafka_stamp stamp;
  int64_t attempt;
} trilha_kafka_due;

typedef struct trilha_kafka_pending {
  trilha_buffer due; /* of trilha_kafka_due, by partition and offset */
  size_t done;       /* of those */
  bool progressed;   /* a row was removed since they were looked up, so more may be due */
  bool retrying;     /* the consumer's retry in place is for the next of them, so no held record is delivered */
  trilha_deadline poll_at;
} trilha_kafka_pending;

/* Where the colony stopped on the log of this store. */
typedef struct trilha_kafka_log_progress {
  uint64_t types; /* one bit for each of the consumer's types that has a cursor */
  trilha_cursor cursors[TRILHA_CONSUMER_TYPES_MAX];
  int64_t end; /* of the log, when the cursors were read */
} trilha_kafka_log_progress;

typedef struct trilha_kafka_feed {
  trilha_consumer *consumer;
  trilha_kafka_settings *settings;
  const trilha_kafka_operations *op;
  uint64_t configured; /* one bit for each topic that the settings give to one of its types */
  uint64_t topics;     /* those, and the former topics that can be read */
  uint64_t unreadable; /* the former topics that are gone, or that the login may not read */
  int64_t created_ms;  /* what "from now" means, unless the store has an earlier start */
  char group[TRILHA_KAFKA_GROUP_SIZE];
  trilha_lease_name member;
  char lease_name[TRILHA_COLONIA_CHARS_MAX + 1];

  trilha_kafka_topic described[TRILHA_KAFKA_TOPICS_MAX];
  uint64_t former_types[TRILHA_KAFKA_TOPICS_MAX]; /* for each topic, the types that the colony has read there */
  trilha_kafka_log_progress log;
  bool has_predecessors; /* the ids of other groups count too */

  trilha_kafka_client client;
  trilha_kafka_client probe;
  rd_kafka_topic_t *probed_topics[TRILHA_KAFKA_TOPICS_MAX];
  trilha_deadline probe_at;       /* after a periodic check without an answer, there is none until then */
  trilha_deadline coordinator_at; /* the same for the checks of the offsets in Kafka */
  size_t next_checked;            /* the partition at which the periodic checks go on */
  char cluster[TRILHA_KAFKA_CLUSTER_SIZE];
  uint64_t compacted; /* one bit for each such topic */

  bool has_assignment;
  bool must_retake;        /* a partition changed: all are released, and claimed and checked again */
  bool logged_coordinator; /* as unavailable, since its last answer */
  trilha_error stopped;    /* why the first stopped partition is */
  bool paused;             /* the client fetches nothing: a record is retried, or the window is full */
  trilha_kafka_assigned *assigned;
  size_t assigned_count;
  trilha_kafka_held held[TRILHA_KAFKA_HELD_RECORDS + 1]; /* polled and not yet passed, oldest first */
  size_t held_count;
  trilha_kafka_pending pending;
  struct trilha_kafka_window *window; /* NULL: one call at a time */
  trilha_deadline poll_by;            /* with a window: when it must poll, even if it can hold no more records */

  trilha_kafka_run runs[2];
  trilha_kafka_run *run;   /* is being delivered */
  trilha_kafka_run *ahead; /* is read meanwhile, and follows if all of `run` is passed; count 0: there is none */
  pthread_t reader;
  bool reading_ahead;
  trilha_deadline ahead_expires;

  trilha_arena arena; /* for one delivery of a run, or one assignment */
  size_t run_size;    /* most items: about what the handler gets through in one time slice */
  unsigned char ids[TRILHA_KAFKA_RUN_RECORDS][16]; /* of settled events that are not stored yet */
  int64_t sequences[TRILHA_KAFKA_RUN_RECORDS];
  size_t id_count;
  size_t settled_count;     /* the same events, also those whose id is not recorded */
  trilha_deadline flush_at; /* the first move from then on is flushed */
} trilha_kafka_feed;

/* attach.c */
void trilha_kafka_detach(trilha_consumer *c);
/* Kafka's name for one of the colony's groups. */
void trilha_kafka_name_group(const trilha_kafka_feed *f, trilha_text grupo, char out[TRILHA_KAFKA_GROUP_SIZE]);
trilha_kafka_partition trilha_kafka_partition_of(const trilha_kafka_feed *f, size_t topic, int64_t number);
/* One bit for each of the consumer's types that it reads in the topic. */
uint64_t trilha_kafka_types_of(const trilha_kafka_feed *f, size_t topic);
/* Returns how many of the consumer's types the topic has. */
size_t trilha_kafka_types_in(const trilha_kafka_feed *f, size_t topic, trilha_text types[TRILHA_CONSUMER_TYPES_MAX]);

/* standby.c */
/* Returns with the lease, the probe and seeded positions, or without a lease when the consumer is stopped. */
trilha_status trilha_kafka_stand_by(trilha_kafka_feed *f, trilha_error *err);
void trilha_kafka_release_lease(trilha_consumer *c);
/* For a member that has joined. UNAVAILABLE (KAFKA_GROUP_SHARED): the group has members with another store. */
trilha_status trilha_kafka_check_members(trilha_kafka_feed *f, trilha_error *err);
void trilha_kafka_log_missing_topic(const trilha_kafka_feed *f);
void trilha_kafka_log_standing_by(const trilha_consumer *c, const char *holder);
int64_t trilha_kafka_session_ms(const trilha_kafka_feed *f);

/* The offset of a type that begins at the end of a topic that was recreated or truncated under the position. It has no
 * unread record in the old topic, and reads the new one from its start like the other types. */
#define TRILHA_KAFKA_AFTER_OLD_RECORDS INT64_MAX

/* The offset of a new type in a partition whose leader gave no answer. Its first holder looks up the type's start. */
enum { TRILHA_KAFKA_UNPLACED = -1 };

/* first_start.c: a start is a time in milliseconds, or 0 for the oldest record. */
/* The start that this process would choose. */
int64_t trilha_kafka_own_start(const trilha_kafka_feed *f);
/* Stores it for those of `types` that the colony has never read, and removes the starts that are no longer needed. */
trilha_status trilha_kafka_note_start(const trilha_kafka_feed *f, uint64_t types, int64_t since_ms, trilha_error *err);
/* For each of the consumer's types, the stored start, or `otherwise_ms`. */
trilha_status trilha_kafka_read_starts(const trilha_kafka_feed *f, int64_t otherwise_ms,
                                       int64_t ret_ms[TRILHA_CONSUMER_TYPES_MAX], trilha_error *err);
/* Returns the offset that was found for a start. If retention may have deleted records since that start, it returns 0,
 * which stops the partition as any other loss does. */
int64_t trilha_kafka_checked_start(const trilha_kafka_topic *topic, int64_t since_ms, int64_t offset, int64_t first);
/* Replaces each TRILHA_KAFKA_UNPLACED among the offsets of a claimed partition. */
trilha_status trilha_kafka_place_types(trilha_kafka_feed *f, const trilha_kafka_assigned *a, int64_t first,
                                       const trilha_kafka_types *types, trilha_error *err);

/* probe.c */
typedef struct trilha_kafka_probed {
  int64_t hash; /* 0: no record is at the offset */
} trilha_kafka_probed;
trilha_status trilha_kafka_probe_open(trilha_kafka_feed *f, trilha_error *err);
void trilha_kafka_probe_close(trilha_kafka_feed *f);
trilha_status trilha_kafka_probe_record(trilha_kafka_feed *f, const trilha_kafka_assigned *a, int64_t offset,
                                        int timeout_ms, trilha_kafka_probed *ret_probed, trilha_error *err);
/* As trilha_kafka_watermarks() for one partition, whose fault is an error here. */
trilha_status trilha_kafka_probe_offset(trilha_kafka_feed *f, const trilha_kafka_partition *partition, int64_t which,
                                        int timeout_ms, int64_t *ret_offset, trilha_error *err);
/* Reads the first of `wanted` records of one partition, and as many more as come quickly. The caller frees `held`, also
 * after an error. An item without a message is a record that the broker no longer has. */
trilha_status trilha_kafka_probe_fetch(trilha_kafka_feed *f, const trilha_kafka_due *due, size_t wanted,
                                       trilha_kafka_held *held, size_t *ret_count, trilha_error *err);
/* Visits the event ids of a partition's records from *next on, which it advances, to the end or until `visit` returns
 * false. */
trilha_status trilha_kafka_probe_ids(trilha_kafka_feed *f, const trilha_kafka_assigned *a, int64_t *next,
                                     bool (*visit)(void *user, const unsigned char id[16]), void *user,
                                     trilha_error *err);
/* Sets f->cluster. */
trilha_status trilha_kafka_probe_cluster(trilha_kafka_feed *f, trilha_error *err);
/* Counts the members of the group; 0 also if the cluster refuses the request. After an error, close the probe. */
trilha_status trilha_kafka_probe_members(trilha_kafka_feed *f, int64_t *ret_members, trilha_error *err);
/* Whether Kafka has an offset of the partition's group; false also if it refuses. After an error, close the probe. */
trilha_status trilha_kafka_probe_group_offset(trilha_kafka_feed *f, const trilha_kafka_partition *partition,
                                              bool *ret_exists, trilha_error *err);
/* At least 2. */
int64_t trilha_kafka_record_hash(const rd_kafka_message_t *message, const trilha_kafka_headers *headers);

/* position.c */
/* Decides where a claimed partition is read from, or stops it, and stores that. The broker has `first` to `end`. */
trilha_status trilha_kafka_resume(trilha_kafka_feed *f, trilha_kafka_assigned *a, const trilha_kafka_state *stored,
                                  int64_t first, int64_t end, trilha_error *err);

/* anchors.c */
enum { TRILHA_KAFKA_NO_RECORD = 0, TRILHA_KAFKA_REPLACED_RECORD = 1 }; /* hashes that no record has */
enum { TRILHA_KAFKA_CHECK_EVERY_MS = 10000 };
/* Whether the broker has the records that a position counts. Of two results, the higher one holds. */
typedef enum trilha_kafka_evidence {
  TRILHA_KAFKA_UNKNOWN,
  TRILHA_KAFKA_SAME,
  TRILHA_KAFKA_DIFFERENT
} trilha_kafka_evidence;
typedef struct trilha_kafka_comparison {
  trilha_kafka_evidence both, last; /* by both anchors, and by the last one alone */
  trilha_kafka_evidence older;      /* by `checked` if there is one; `last` may be a record of a recreated topic */
} trilha_kafka_comparison;
trilha_status trilha_kafka_compare_anchors(trilha_kafka_feed *f, const trilha_kafka_assigned *a, int timeout_ms,
                                           trilha_kafka_comparison *ret_found, trilha_error *err);
/* Whether a missing offset of the group is a reason for doubt. That holds for every position with a record to compare,
 * because the coordinator may have left its first commit unanswered. */
bool trilha_kafka_may_have_offset(const trilha_kafka_move *at);
/* If it is time, compares the partition's anchors with the broker's records. Sets must_retake if they may differ, or if
 * an unavailable partition answers again. */
void trilha_kafka_check(trilha_kafka_feed *f, trilha_kafka_assigned *a, bool before_delivery);
void trilha_kafka_log_unavailable(const trilha_kafka_feed *f, trilha_kafka_assigned *a, const trilha_error *why);
/* Marks those of the partitions whose offset in Kafka has vanished, and then sets must_retake. Returns false if the
 * coordinator did not answer, now or recently. */
bool trilha_kafka_check_offsets(trilha_kafka_feed *f, trilha_kafka_assigned *partitions, size_t count);
void trilha_kafka_note_checked(trilha_kafka_assigned *a);
/* Call them after and before a run that moves the position. */
void trilha_kafka_end_delivery(const trilha_kafka_feed *f, trilha_kafka_assigned *a);
void trilha_kafka_note_delivery(trilha_kafka_assigned *a);

/* repeats.c */
/* Whether the consumer has the type, and has not passed this offset with it. */
bool trilha_kafka_is_due(const trilha_kafka_feed *f, const trilha_kafka_assigned *a, trilha_text type, int64_t offset);
/* Whether the event's id is looked up and recorded. */
bool trilha_kafka_has_id(const trilha_kafka_feed *f, const trilha_kafka_assigned *a, const trilha_kafka_item *item);
trilha_kafka_copy_key trilha_kafka_copy_key_of(const trilha_event_row *row, const unsigned char identity[16]);
/* Marks the repeats as items to pass. The ids of `before`, if there is one, may not be in the store yet. */
trilha_status trilha_kafka_drop_repeats(const trilha_kafka_feed *f, trilha_kafka_run *run,
                                        const trilha_kafka_run *before, trilha_error *err);

/* member.c: one session in the group, until it is stopped, done (`once`) or fails. It leaves no lease behind. */
trilha_status trilha_kafka_take_part(trilha_consumer *c, trilha_error *err);
/* Opens the member's client, without joining the group. */
trilha_status trilha_kafka_open_member(trilha_kafka_feed *f, trilha_error *err);

/* assign.c */
/* Replaces each item's offset by the group's, which is negative if there is none. */
trilha_status trilha_kafka_read_committed(trilha_kafka_feed *f, rd_kafka_topic_partition_list_t *list, int timeout_ms,
                                          trilha_error *err);
/* Releases the partitions and claims them again, without a rebalance. */
trilha_status trilha_kafka_retake(trilha_kafka_feed *f, trilha_error *err);
/* Sets must_retake if an operator moved a partition, or one has become free. CONFLICT (LEASE_LOST): the store no longer
 * has a position as this member stored it. */
trilha_status trilha_kafka_watch(trilha_kafka_feed *f, trilha_error *err);
/* The partition's position with the noted ids. */
trilha_kafka_move trilha_kafka_next_move(const trilha_kafka_feed *f, const trilha_kafka_assigned *a);
/* librdkafka's rebalance callback; an error is left in client.failure. */
void trilha_kafka_on_rebalance(rd_kafka_t *rk, rd_kafka_resp_err_t event, rd_kafka_topic_partition_list_t *list,
                               void *opaque);
/* Stops or resumes fetching. A paused member stays in its group as long as it polls. */
trilha_status trilha_kafka_set_paused(trilha_kafka_feed *f, bool paused, trilha_error *err);
/* Waits for the running calls, releases all partitions and drops the held records. */
void trilha_kafka_give_up(trilha_kafka_feed *f);
/* Stores the partition's position with the noted ids. */
trilha_status trilha_kafka_store(trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_error *err);
/* Commits the stored positions to Kafka too, for its tools. Sets must_retake if an offset there has vanished.
 */
void trilha_kafka_commit(trilha_kafka_feed *f);

/* read.c */
/* Makes the run for the partition of the oldest held record. */
trilha_status trilha_kafka_read_run(trilha_kafka_feed *f, trilha_error *err);
/* During a backlog, another thread reads the next run between these two calls. Leave the held records and the run
 * unchanged meanwhile. `passed` counts the run's passed items. */
void trilha_kafka_read_ahead_begin(trilha_kafka_feed *f);
void trilha_kafka_read_ahead_end(trilha_kafka_feed *f, size_t passed);
void trilha_kafka_held_done(trilha_kafka_held *held);
/* Adds the record to the run, which must have its partition. `scratch` holds no error before and after. */
trilha_status trilha_kafka_read_item(const trilha_kafka_feed *f, trilha_kafka_held *held, bool again,
                                     trilha_kafka_run *run, trilha_error *scratch, trilha_error *err);
/* The record's timestamp; 0: it has none. */
int64_t trilha_kafka_written_us(const rd_kafka_message_t *message);

/* pending.c */
/* Stores the run's events that must wait, and marks them as items to pass. */
trilha_status trilha_kafka_hold_back(trilha_kafka_feed *f, trilha_kafka_run *run, trilha_error *err);
/* Delivers due records for a short time. It looks for them about once a second, or `now`. *ret_idle: it has looked, and
 * none is left. Call it between runs. */
trilha_status trilha_kafka_deliver_pending(trilha_kafka_feed *f, bool now, bool *ret_idle, trilha_error *err);
/* Whether due records wait for their delivery, which needs the window's calls to end. */
bool trilha_kafka_has_due(const trilha_kafka_feed *f);
/* Call it before the partitions are given up. */
void trilha_kafka_forget_due(trilha_kafka_feed *f);
trilha_status trilha_kafka_store_pending_attempt(const trilha_kafka_feed *f, const trilha_kafka_assigned *a,
                                                 int64_t offset, int64_t attempt, trilha_error *err);
/* Reports the partition's pending records as lost. Call it before its offsets start to count other records. */
trilha_status trilha_kafka_lose_pending(const trilha_kafka_feed *f, const trilha_kafka_assigned *a, trilha_error *err);

/* failures.c: the event id is text. A NULL `f` is a consumer of the log, for which these do nothing. */
/* Call it before the dead letter is stored. */
trilha_status trilha_kafka_note_failure(const trilha_kafka_feed *f, const char *event_id, trilha_error *err);
/* Clears *wanted if only other groups failed on the event. */
trilha_status trilha_kafka_may_reprocess(const trilha_kafka_feed *f, const char *event_id, bool *wanted,
                                         trilha_error *err);
/* Call them around the run of a dead letter that is taken. Ending without an id completes runs that a crash cut off. */
trilha_status trilha_kafka_begin_reprocess(const trilha_kafka_feed *f, const char *event_id, trilha_error *err);
trilha_status trilha_kafka_end_reprocess(const trilha_kafka_feed *f, const char *event_id, trilha_error *err);

/* dispatch.c: delivers the run's first items, at least one and for a short time, and stores the position. */
trilha_status trilha_kafka_dispatch(trilha_kafka_feed *f, trilha_kafka_assigned *a, size_t *ret_passed,
                                    trilha_error *err);

trilha_kafka_step trilha_kafka_step_over(const trilha_kafka_item *item);
void trilha_kafka_apply_step(trilha_kafka_move *at, trilha_kafka_step step);
/* The members of a receipt that name the position. */
void trilha_kafka_receipt_add_position(trilha_buffer *out, const trilha_kafka_partition *partition, int64_t token);
/* Copies the event into the log, and stores its dead letter with so many failures. */
trilha_status trilha_kafka_dead_letter(trilha_kafka_feed *f, const trilha_event_row *record,
                                       const unsigned char identity[16], trilha_failed_delivery failed,
                                       int64_t failures, trilha_error *err);
trilha_status trilha_kafka_set_item_aside(trilha_kafka_feed *f, const trilha_kafka_assigned *a,
                                          const trilha_kafka_item *item, trilha_error *err);

/* entries.c */
trilha_status trilha_kafka_entries_load(const trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_error *err);
/* Raises *offset to the one after the last stored entry. */
trilha_status trilha_kafka_entries_reach(const trilha_kafka_feed *f, const trilha_kafka_assigned *a, int64_t *offset,
                                         trilha_error *err) TRILHA_MUST_USE;
/* Among the loaded ones; NULL: it has none. */
const trilha_kafka_entry *trilha_kafka_entry_of(const trilha_kafka_assigned *a, const trilha_kafka_item *item);
/* Adds to the list for one of the next two functions. With `fence`, storing it does not wait for a transaction. */
void trilha_kafka_entry_add(trilha_buffer *list, const trilha_kafka_entry *entry, trilha_text tipo, bool fence);
/* A finished entry stays finished. CONFLICT (LEASE_LOST), or for a fence TIMEOUT (TRANSACTION_OPEN). */
trilha_status trilha_kafka_entries_store(const trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_buffer *list,
                                         int64_t *ret_finished, trilha_error *err);
trilha_status trilha_kafka_entries_count_finished(const trilha_kafka_feed *f, const trilha_kafka_assigned *a,
                                                  trilha_buffer *list, int64_t *ret_finished, trilha_error *err);
/* Removes those that the stored position has passed. */
trilha_status trilha_kafka_entries_trim(const trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_error *err);

/* window.c and jobs.c. The first seven also serve a member without concurrency, which has no window. */
/* Close it also after an error. */
trilha_status trilha_kafka_window_open(trilha_kafka_feed *f, trilha_error *err);
void trilha_kafka_window_close(trilha_kafka_feed *f);
/* Waits for the running calls, stores what is finished and drops the rest. */
void trilha_kafka_window_drain(trilha_kafka_feed *f);
bool trilha_kafka_window_is_empty(const trilha_kafka_feed *f);
bool trilha_kafka_window_has(const trilha_kafka_feed *f, const unsigned char identity[16]);
bool trilha_kafka_has_running_calls(const trilha_kafka_feed *f);
/* For operators. Call it about once a second. */
trilha_status trilha_kafka_window_report(trilha_kafka_feed *f, trilha_error *err);
/* How many records to read now. */
size_t trilha_kafka_window_wants(const trilha_kafka_feed *f);
/* Adds the run's first items. */
trilha_status trilha_kafka_window_add_run(trilha_kafka_feed *f, trilha_kafka_assigned *a, size_t *ret_added,
                                          trilha_error *err);
/* Starts the calls that may run now. */
trilha_status trilha_kafka_window_start(trilha_kafka_feed *f, trilha_error *err);
/* Settles the calls that have ended or end within wait_ms, and stores positions if it is time. */
trilha_status trilha_kafka_window_settle(trilha_kafka_feed *f, int64_t wait_ms, trilha_error *err);
/* The time until a job can start, up to most_ms. */
int64_t trilha_kafka_window_idle_ms(const trilha_kafka_feed *f, int64_t most_ms);

#define TRILHA_KAFKA_FORWARDER "kafka-forwarder" /* its colony */
/* forward.c: one turn of a forwarder that holds its lease. */
trilha_status trilha_kafka_forward(trilha_consumer *c, trilha_error *err);
void trilha_kafka_forwarder_free(struct trilha_kafka_forwarder *take_forwarder);

#endif
