/* story: the messages and events that share a correlation id, from all outboxes and the log, as a tree by causation.
 * Module header.
 *
 * It only reads, and returns neither a payload nor an error's text. A store that fails is a gap in the story, and not
 * an error. Any text of a result may be absent. */
#ifndef TRILHA_STORY_STORY_H
#define TRILHA_STORY_STORY_H

#include "base/arena.h"
#include "trilha/outbox.h"

enum {
  TRILHA_STORY_SCAN_DEFAULT = 1000000, /* messages that the scans of all outboxes share */
  TRILHA_STORY_WINDOW = 20000,         /* messages that one statement scans */
  TRILHA_STORY_STEPS_MAX = 500,        /* of one outbox or the log; as many undelivered ones may be added */
  TRILHA_STORY_AGGREGATES_MAX = 20,    /* with the same key in one outbox */
  TRILHA_STORY_THREADS_MAX = 4
};

/* Where a story may be read. With `concurrent`, several threads call take() and give(), for different outboxes. */
typedef struct trilha_story_stores {
  const trilha_text *names; /* of the outboxes; the story borrows them */
  size_t count;
  trilha_status (*take)(void *user, size_t index, trilha_outbox **ret_outbox, trilha_error *err);
  void (*give)(void *user, size_t index, trilha_outbox *take_outbox);
  void *user;
  bool concurrent;
  const trilha_text *tenants; /* only their messages exist; NULL: all */
  size_t tenant_count;
  trilha *log;                     /* may be NULL; it is not read by tenant */
  const trilha_error *log_failure; /* why the log could not be opened, or NULL */
} trilha_story_stores;

/* Where a story starts. With both a key and an id, the id counts only if no aggregate has the key, and
 * may also be a delayed message's key. Without a type, the key may be a name of story/aggregate_name.h. */
typedef struct trilha_story_query {
  trilha_text aggregate_key;
  trilha_text source, tenant_id, aggregate_type; /* narrow the aggregates, and not what follows from them */
  trilha_text id;                                /* of a message, an event or a correlation; may be abbreviated */
  int64_t scan;                                  /* 0: TRILHA_STORY_SCAN_DEFAULT */
  int64_t timeout_ms;                            /* scans stop at half of it, and no store is asked after it; 0: none */
} trilha_story_query;

/* A message at one destination, or an event's unresolved dead letter at one colony. */
typedef struct trilha_story_delivery {
  struct trilha_story_delivery *next;
  trilha_text destination, status;
  int64_t dead_letter; /* its number, or 0 */
  bool is_stuck;       /* it has failed, is held, or waits behind such a message */
  bool can_retry;      /* it, or the message ahead of it, has failed, is not being sent, and has a handler */
  /* The head of its lane, if that is another message. The members after these then describe the head. */
  trilha_text head_id, head_type, head_status;
  int64_t attempts;
  trilha_text due_at, held, error_code, error_class, error_location;
  trilha_wait_reason wait_reason;
} trilha_story_delivery;

typedef enum trilha_story_kind { TRILHA_STORY_MESSAGE, TRILHA_STORY_DELAYED, TRILHA_STORY_EVENT } trilha_story_kind;

typedef struct trilha_story_step {
  struct trilha_story_step *next;
  trilha_story_kind kind;
  trilha_text source; /* absent for an event */
  trilha_text id, correlation_id, causation_id, type, origin, tenant_id, aggregate_type, aggregate_key, at;
  int64_t sequence; /* in its aggregate, or in the log */
  int64_t depth;    /* in the tree, from 0 */
  bool lacks_cause; /* it names a cause that was not found */
  bool is_start;    /* the query named it or its aggregate */
  trilha_story_delivery *deliveries;
} trilha_story_step;

typedef enum trilha_story_gap_kind {
  TRILHA_GAP_UNSEARCHED,   /* the store failed */
  TRILHA_GAP_SCAN_LIMIT,   /* delivered and delayed messages may be missing */
  TRILHA_GAP_TOO_MANY,     /* the store has more of this story than is shown */
  TRILHA_GAP_START_LIMIT,  /* the aggregate key may have more messages or events than were followed */
  TRILHA_GAP_START_PURGED, /* messages of the aggregate were purged, and with them their correlation ids */
  TRILHA_GAP_PURGED,       /* messages of the story's time were purged */
  TRILHA_GAP_CAUSE,        /* a step's cause is in none of the stores */
  TRILHA_GAP_KINDS
} trilha_story_gap_kind;

typedef struct trilha_story_gap {
  struct trilha_story_gap *next;
  trilha_story_gap_kind kind;
  trilha_text source; /* absent: the log, or no single store */
  trilha_text code;   /* of a failure */
} trilha_story_gap;

typedef struct trilha_story {
  trilha_story_step *steps;      /* each after its cause; the trees with a start first, and then the oldest */
  trilha_story_gap *gaps;        /* by kind; NULL: the story is complete */
  int64_t count, stuck, waiting; /* steps; one that is stuck does not count as waiting */
  int64_t scan, windows;         /* the limit of the scans, and their statements */
  trilha_arena arena;
} trilha_story;

/* Call trilha_story_done() in either case. CONFLICT (ID_AMBIGUOUS), USAGE (FILTER_INVALID). */
trilha_status trilha_story_read(const trilha_story_stores *stores, const trilha_story_query *query,
                                trilha_story *ret_story, trilha_error *err) TRILHA_MUST_USE;
void trilha_story_done(trilha_story *story);

/* Adds these messages to the front of *steps, without their source. `ids` and `tenants` are JSON arrays, and absent
 * tenants stand for all. */
trilha_status trilha_story_read_messages(trilha_outbox *outbox, trilha_text ids, trilha_text tenants,
                                         trilha_arena *arena, trilha_story_step **steps,
                                         trilha_error *err) TRILHA_MUST_USE;

/* Adds the story's members to a JSON object. */
void trilha_story_view(trilha_buffer *out, const trilha_story *story);
/* Adds an array's item for each delivery of these messages that has itself failed. */
void trilha_story_view_causes(trilha_buffer *out, const trilha_story_step *steps);

#endif
