/* store/outbox: what outbox and relay need of a producer's database. Room: store (ports). Corridor header.
 *
 * An adapter gives one trilha_outbox_store: one owner, one thread at a time. All times are the database's clock. Texts
 * given to visitors live for the call only. The rules (which lane may be claimed, who holds a lease, what blocks) are
 * in the SQL of the schema.
 */
#ifndef TRILHA_STORE_OUTBOX_H
#define TRILHA_STORE_OUTBOX_H

#include <stdatomic.h>

#include "base/cause.h"
#include "base/sql.h"
#include "store/breaker.h"
#include "store/store.h"
#include "trilha/outbox.h"
#include "trilha/relay.h"

enum {
  TRILHA_OUTBOX_SCHEMA_BYTES_MAX = 40, /* leaves room for the names of indexes and functions below 63 */
  TRILHA_OUTBOX_PREFIX_SIZE = 48,      /* what stands for {{p}} in the SQL */
  TRILHA_OUTBOX_CREDENTIAL_SIZE = TRILHA_OUTBOX_CREDENTIAL_BYTES_MAX + 1
};

typedef struct trilha_outbox_store trilha_outbox_store;

/* A lane under lease: who settles or renews must give back all of it. Texts live in the claim's arena. */
typedef struct trilha_lane_lease {
  int64_t aggregate_id;
  trilha_text tenant_id, aggregate_type, aggregate_key;
  int64_t head_sequence;
  int64_t attempts; /* failures of the head so far, leases that ran out included */
  int64_t token;
  int64_t until_us;         /* the database's time; with the rest it addresses the lane */
  int64_t place;            /* the adapter's own: where to look for it first */
  int64_t failed_us;        /* when the head last failed; 0: never */
  int64_t server_us;        /* the adapter's own: identifies the run of the server that granted it */
  int64_t failing_since_us; /* when the head used its first attempt */
  int64_t expired_leases;   /* in a row */
  trilha_text error_code;   /* of its last failure */
  bool has_breaker;         /* its tenant has one */
} trilha_lane_lease;

/* From where on a tenant's lanes are looked at, as a claim before told it; INT64_MIN: from the first. */
typedef struct trilha_tenant_floor {
  trilha_text tenant_id;
  int64_t since_us, leased_since_us; /* lanes that are due; leases that count for the quota */
} trilha_tenant_floor;

/* What a claim found in one tenant: nothing was looked for when none was taken and there may be more. */
typedef struct trilha_tenant_look {
  trilha_tenant_floor floor; /* for the next claim */
  int64_t taken;
  bool more; /* its share cut it short: more may be due */
} trilha_tenant_look;
typedef void (*trilha_tenant_looked)(void *user, const trilha_tenant_look *look);

/* What the outbox's state and the destination's breaker allowed a claim. */
typedef struct trilha_claim_gate {
  bool shut;          /* nothing */
  bool probe;         /* one lane */
  bool failing;       /* a send has failed since the destination last accepted a message */
  bool any_throttled; /* a throttled tenant has lanes, or many tenants are throttled */
  bool any_expired;   /* it met an expired lease, which it cannot take until the statement count_crashes has ended it */
  bool any_suspect;   /* it passed by a lane with two or more crashes */
  int64_t outage_since_us; /* the first failure of the destination's outage; 0: there is none */
  int64_t server_us;       /* as in a lease */
  int64_t skipped;         /* tenants that it found paused or throttled, or with a first lane that waits */
} trilha_claim_gate;

/* A destination's circuit breaker: the columns of outbox_breaker. A time of 0 is NULL. */
typedef struct trilha_stored_breaker {
  int64_t version, failing_since_us, failures, lanes, opened_us, probes, probe_us, retry_us;
  bool requested;
  char code[TRILHA_ERROR_CODE_MAX], text[TRILHA_ERROR_TEXT_MAX]; /* of the last failure */
  int64_t now_us;                                                /* when it was read */
} trilha_stored_breaker;
typedef trilha_status (*trilha_stored_breaker_visit)(void *user, trilha_text destination,
                                                     const trilha_stored_breaker *breaker);
/* Copies both texts, cut at a character boundary. */
void trilha_stored_breaker_set_error(trilha_stored_breaker *breaker, trilha_text code, trilha_text text);

/* The limits of a claim that max_in_flight cannot express. sql/postgres/routines/outbox/limits.sql has the rules. */
typedef struct trilha_claim_limits {
  trilha_text json;  /* absent: there are none */
  bool spans_leases; /* it has a concurrency that several destinations share */
  bool has_rate, per_tenant;
} trilha_claim_limits;

typedef struct trilha_claim {
  trilha_text destination;
  trilha_text owner;    /* for operators to see */
  trilha_text after;    /* the tenant behind which the round goes on; "" at its beginning */
  int64_t lanes, quota; /* most lanes, and most of one tenant, all workers' leases included; a quota of 0: none */
  int64_t lease_ms;
  int64_t failed_before_us; /* lanes whose head failed then or later, by the database's clock, are passed by; 0: none */
  /* Tenants that are known, in the order of this round: those behind `after`, then the others; both by bytes. Others
   * are found as well, unless `known_only`. A store whose scans meet nothing dead always looks from the first lane. */
  const trilha_tenant_floor *known;
  size_t known_count;
  bool known_only;
  bool crowded;                /* `known_only` claims may follow, so a store without floors reports its looks too */
  trilha_tenant_looked looked; /* NULL: nobody wants to know */
  void *user;
  trilha_claim_gate *ret_gate; /* may be NULL */
  int64_t max_in_flight;       /* of the destination, all workers' leases included; 0: no limit */
  int64_t started_us;          /* a worker that started after the last probe may probe at once */
  int64_t share;               /* most lanes of a tenant that is not in `shares`; 0: no limit */
  const trilha_tenant_share *shares;
  size_t share_count;
  /* With grants, the claim takes lanes of these tenants. Without, it takes those of tenants that are not throttled. */
  const trilha_throttled_tenant *grants;
  size_t grant_count;
  int64_t probe_ms; /* between two probes of a tenant */
  /* Not 0: the claim takes only this aggregate's lane, which the statement next_suspect has named. No other claim takes
   * a lane with two or more crashes. */
  int64_t suspect;
  trilha_claim_limits limits;
} trilha_claim;

typedef struct trilha_fetch_limits {
  int64_t run;       /* messages of one lane */
  int64_t run_bytes; /* of their payloads, beyond the first */
  int64_t bytes;     /* of all lanes: the message that reaches it is the last */
} trilha_fetch_limits;

typedef struct trilha_outbox_row { /* one message of a leased lane */
  size_t lane;                     /* which of the leases given */
  int64_t aggregate_sequence, previous_sequence;
  int64_t sent_sequence, sent_previous; /* what the destination gets in their place after a restore; 0: the same */
  int64_t outbox_id;                    /* what the numbers count in */
  char message_id[37], correlation_id[37], causation_id[37]; /* causation_id "" when absent */
  trilha_text company_id, message_type, version, origin, traceparent, payload;
  int64_t occurred_at_us;
  int64_t created_at_us; /* when it was enqueued */
  int64_t revision;      /* 1: as enqueued */
  int64_t id_revision;   /* the last one that followed only refusals of this destination; 0: none */
  bool guarded;          /* dispatching it needs a grant: to be asked right before, service_may */
  bool in_transition;    /* its destination is in outbox_transition */
  trilha_text held_by;   /* the other dispatcher that has its type: it may not be sent; absent: none */
} trilha_outbox_row;
typedef trilha_status (*trilha_outbox_row_visit)(void *user, const trilha_outbox_row *row, trilha_error *err);

/* A lane that the producer of a message may have leased for a relay. */
typedef struct trilha_saved_lane {
  trilha_text destination, owner;
  const unsigned char *message_id; /* 16 bytes */
  int64_t lease_ms;
  trilha_text report; /* what the producer got with the lease, if that can still be trusted */
  trilha_text given;  /* the message as the producer gave it, in JSON; absent: the store reads it */
  int64_t server_us;  /* of the relay's last claim. A report from another server, as in a failover, is not used. */
  trilha_lane_lease *ret_lease;
  bool is_found;          /* out: otherwise the other results mean nothing */
  bool is_free;           /* out: no pause or breaker has begun since */
  trilha_outbox_row head; /* out */
} trilha_saved_lane;

typedef struct trilha_service_answer {
  char credential[TRILHA_OUTBOX_CREDENTIAL_SIZE];
  bool proven, granted;
} trilha_service_answer;

/* Where a list of what was accepted goes on: behind this row. */
typedef struct trilha_inbox_place {
  int64_t accepted_us;
  unsigned char message_id[16];
  trilha_text tenant_id, consumer; /* borrowed from the text that was read */
} trilha_inbox_place;
enum { TRILHA_BUILD_START_MS = 30000 }; /* from a process's declaration until its first heartbeat */

enum { TRILHA_INBOX_KEY_BYTES_MAX = 2640 }; /* of tenant, consumer, aggregate's type and key together */
enum { TRILHA_INBOX_NAME_MAX = 255 };       /* characters of a tenant, a consumer, an aggregate's type or key */
enum { TRILHA_INBOX_PLACE_SIZE = 2200 };    /* two names of 255 characters of four bytes, and the rest */
/* message_id: as text. Gives `out` as a text. */
trilha_text trilha_inbox_place_write(int64_t accepted_us, trilha_text message_id, trilha_text tenant_id,
                                     trilha_text consumer, char out[TRILHA_INBOX_PLACE_SIZE]);
/* The digits of a number that is not negative. */
bool trilha_inbox_place_number(trilha_text text, int64_t *ret_number);
trilha_status trilha_inbox_place_refuse(trilha_error *err);
/* INVALID (PLACE_INVALID). */
trilha_status trilha_inbox_place_read(trilha_text text, trilha_inbox_place *ret_place,
                                      trilha_error *err) TRILHA_MUST_USE;

typedef struct trilha_handler_declaration {
  trilha_text destination, guarantee, because, worker; /* as trilha_outbox_handler */
} trilha_handler_declaration;

/* How a lease ends. All but the first two concern the message next_sequence, and have a code and a text. */
typedef enum trilha_outcome_kind {
  TRILHA_LANE_RELEASED, /* messages may be left; the lane is due after delay_ms */
  TRILHA_LANE_DRAINED,  /* every message that was read is delivered; the lane is parked, unless more have come */
  TRILHA_LANE_FAILED,   /* the message uses an attempt, and is tried again after delay_ms */
  TRILHA_LANE_SPARED,   /* likewise, but it uses no attempt */
  TRILHA_LANE_DEAD,     /* the message uses an attempt, and becomes a dead letter */
  TRILHA_LANE_HELD      /* another dispatcher has the message's type; the lane waits until that path is taken over */
} trilha_outcome_kind;

static inline bool trilha_outcome_is_failure(trilha_outcome_kind kind) {
  return kind == TRILHA_LANE_FAILED || kind == TRILHA_LANE_SPARED || kind == TRILHA_LANE_DEAD;
}

static inline bool trilha_outcome_has_cause(trilha_outcome_kind kind) {
  return trilha_outcome_is_failure(kind) || kind == TRILHA_LANE_HELD;
}

typedef struct trilha_lane_outcome {
  const trilha_lane_lease *lease;
  int64_t next_sequence; /* the first that was not delivered */
  trilha_outcome_kind kind;
  int64_t delay_ms; /* 0 for a kind that has none */
  trilha_text code, text;
  /* The message that failed, else the last one delivered; NULL: none. Nothing is settled if the outbox lacks it. */
  const trilha_outbox_row *last;
  bool settled;              /* out: false: the lease is somebody else's, and nothing was changed */
  bool parked;               /* out: the lane is gone. False may also mean that the store cannot tell */
  const trilha_cause *cause; /* NULL: unknown */
  bool needs_same_server;    /* it confirms effects that a failover since the lease's claim may have undone */
  bool met_other_server;     /* out: some outcome of the call needed another server, and none was settled */
} trilha_lane_outcome;

typedef struct trilha_worker_beat {
  trilha_text worker, destinations; /* as trilha_outbox_worker */
  int64_t threads;
  int64_t expected_ms;       /* by when the next one comes */
  trilha_text holds;         /* a JSON object: of each destination why its lanes are left alone, "" when they are not;
                                obligatory in a beat */
  int64_t tenant_quota;      /* most lanes of one tenant in flight for one destination */
  bool quota_per_thread;     /* otherwise it counts all workers */
  trilha_relay_counts since; /* the last one */
  trilha_text build;         /* its digest; empty if it declares no handlers */
  bool steady;               /* its heartbeats have been unbroken for so long that silent workers are gone */
} trilha_worker_beat;

/* What the builds of an outbox need from a worker. SQL returns these numbers. */
typedef enum trilha_builds_work {
  TRILHA_BUILDS_IDLE,
  TRILHA_BUILDS_FOLLOW,       /* the statement follow_builds has work */
  TRILHA_BUILDS_DECLARE_AGAIN /* the worker's build was taken for ended */
} trilha_builds_work;

typedef struct trilha_beat_answer {
  bool drain; /* an operator asks the worker to drain */
  trilha_builds_work builds;
  bool has_backfill; /* one has not ended */
  int64_t server_us; /* as in a lease */
} trilha_beat_answer;

typedef struct trilha_purge_batch {
  int64_t older_ms, rows_max;
  bool dry_run;
  trilha_text user, reason;
  int64_t purged, oldest_us, newest_us; /* out; the times mean nothing when none went */
  bool ended;                           /* out: nothing is left */
} trilha_purge_batch;

/* --- moving over ------------------------------------------------------------------------------------------- */

/* Where one field of a message comes from; all absent: it has none. */
typedef struct trilha_mapped_field {
  trilha_text column; /* its text */
  bool derived;       /* an id made of the import's name and the column's text */
  trilha_text value;  /* or a constant */
} trilha_mapped_field;

typedef struct trilha_mapped_condition {
  trilha_text column, value; /* compared as text; absent: NULL */
} trilha_mapped_condition;

enum {
  TRILHA_MAPPED_FIELDS = 13, /* in the order of trilha_message */
  TRILHA_MAPPED_TENANT_ID = 0,
  TRILHA_MAPPED_AGGREGATE_TYPE = 1,
  TRILHA_MAPPED_AGGREGATE_KEY = 2,
  TRILHA_MAPPED_MESSAGE_TYPE = 3,
  TRILHA_MAPPED_CORRELATION_ID = 7,
  TRILHA_MAPPED_MESSAGE_ID = 8
};

/* A foreign outbox as messages of ours, checked by the library. Names are not quoted yet. */
typedef struct trilha_outbox_mapping {
  trilha_text json; /* all of it, in its canonical form */
  trilha_text name, holder, table, position;
  trilha_mapped_field fields[TRILHA_MAPPED_FIELDS];
  const trilha_mapped_condition *conditions;
  size_t condition_count;
} trilha_outbox_mapping;

typedef struct trilha_outbox_import_step {
  const trilha_outbox_mapping *mapping;
  int64_t rows_max;
  bool dry_run;
  trilha_text user, reason;
  int64_t total, imported; /* out of begin */
  int64_t copied;          /* out of batch */
  bool ended;
} trilha_outbox_import_step;

typedef struct trilha_outbox_operations {
  const struct trilha_restore_operations *restore;
  const struct trilha_operator_operations *statements; /* store/operator.h */
  bool texts_are_utf8;                                 /* the database refuses others, so nobody has to look */
  void (*close)(trilha_outbox_store *store);
  trilha_status (*install)(trilha_outbox_store *store, bool dry_run, trilha_migration_report report, void *user,
                           trilha_error *err);
  trilha_status (*route_add)(trilha_outbox_store *store, trilha_text pattern, trilha_text destination,
                             trilha_error *err);
  trilha_status (*route_remove)(trilha_outbox_store *store, trilha_text pattern, trilha_text destination,
                                trilha_error *err);
  trilha_status (*routes)(trilha_outbox_store *store, trilha_outbox_route_visit visit, void *user, trilha_error *err);

  /* A short transaction of its own: leases with room for claim->lanes, their texts in `arena`; *ret_after as `after`,
   * "" after a whole round, which may have begun anywhere. NOT_FOUND (DESTINATION_UNKNOWN). */
  trilha_status (*claim)(trilha_outbox_store *store, const trilha_claim *claim, trilha_arena *arena,
                         trilha_lane_lease *leases, size_t *ret_count, trilha_text *ret_after, trilha_error *err);
  /* The messages of those lanes from their heads on, in order, lane by lane: as many as the limits allow, or fewer.
   * Their texts live as long as `arena`. */
  trilha_status (*fetch)(trilha_outbox_store *store, trilha_text destination, const trilha_lane_lease *leases,
                         size_t count, trilha_fetch_limits limits, trilha_arena *arena, trilha_outbox_row_visit visit,
                         void *user, trilha_error *err);
  /* Reads the lease and its lane's head, from the lane's report if that has both. Texts live in `arena`. May be NULL.
   */
  trilha_status (*read_saved_lane)(trilha_outbox_store *store, trilha_saved_lane *lane, trilha_arena *arena,
                                   trilha_error *err);
  /* CONFLICT (LEASE_LOST), and nothing changed, when the lease is somebody else's. */
  trilha_status (*renew)(trilha_outbox_store *store, trilha_text destination, trilha_lane_lease *lease,
                         int64_t lease_ms, trilha_error *err);
  /* With a `set`, it stores the changed breakers in the same transaction, and `count` is not 0. */
  trilha_status (*settle)(trilha_outbox_store *store, trilha_text destination, trilha_lane_outcome *outcomes,
                          size_t count, trilha_breaker_set *set, trilha_error *err);

  /* Every destination, by name. */
  trilha_status (*breakers)(trilha_outbox_store *store, trilha_stored_breaker_visit visit, void *user,
                            trilha_error *err);
  /* Fills in the breakers whose tenant_id is set, and the destination's. */
  trilha_status (*breakers_read)(trilha_outbox_store *store, trilha_text destination, trilha_breaker_set *set,
                                 trilha_error *err);
  /* Fills in the list. The tenants' names live in the arena. */
  trilha_status (*throttled_tenants)(trilha_outbox_store *store, const trilha_claim *claim, trilha_throttled_list *list,
                                     trilha_arena *arena, trilha_error *err);

  /* Notifies the watchers of all processes that something may be due. NULL where a store cannot. */
  trilha_status (*hint)(trilha_outbox_store *store, trilha_error *err);
  /* Attaches the watch to this process's watcher of the database. */
  void (*watch)(trilha_outbox_store *store, struct trilha_watch *watch);

  /* Whether each of `count` grants stands now, all of one credential and destination; credential absent: the login's.
   * The answer's credential is the one that was looked at; `proven`: it is this session's to use. */
  trilha_status (*service_may)(trilha_outbox_store *store, const trilha_service_grant *asked, size_t count,
                               trilha_service_answer *ret_answers, trilha_error *err);
  /* *ret_changed false: it stood so already. NOT_FOUND (GRANT_NOT_FOUND, CREDENTIAL_UNKNOWN). */
  trilha_status (*service_set)(trilha_outbox_store *store, bool grant, const trilha_service_grant *key,
                               trilha_text user, trilha_text reason, bool *ret_changed, trilha_error *err);
  trilha_status (*service_grants)(trilha_outbox_store *store, trilha_service_visit visit, void *user,
                                  trilha_error *err);

  /* Writes nothing where it was said before. */
  trilha_status (*handler_declare)(trilha_outbox_store *store, const trilha_handler_declaration *declaration,
                                   trilha_error *err);
  trilha_status (*handlers)(trilha_outbox_store *store, trilha_outbox_handler_visit visit, void *user,
                            trilha_error *err);

  trilha_status (*status)(trilha_outbox_store *store, trilha_outbox_standing_visit visit, void *user,
                          trilha_error *err);
  trilha_status (*message)(trilha_outbox_store *store, const unsigned char message_id[16],
                           trilha_outbox_entry_visit visit, void *user, trilha_error *err);
  trilha_status (*operate)(trilha_outbox_store *store, const unsigned char message_id[16],
                           const trilha_outbox_operation *operation, bool discard, trilha_error *err);
  trilha_status (*revisions)(trilha_outbox_store *store, const unsigned char message_id[16],
                             trilha_outbox_revision_visit visit, void *user, trilha_error *err);
  trilha_status (*receipts)(trilha_outbox_store *store, const unsigned char message_id[16],
                            trilha_outbox_receipt_visit visit, void *user, trilha_error *err);
  /* Noted in the trail. revision 0: the last; *ret_payload: malloc. */
  trilha_status (*reveal)(trilha_outbox_store *store, const unsigned char message_id[16], int64_t revision,
                          trilha_text user, trilha_text reason, char **ret_payload, int64_t *ret_revision,
                          trilha_error *err);
  /* correction->revision is the one it corrects; ret has revision, revived and accepted. */
  trilha_status (*correct)(trilha_outbox_store *store, const unsigned char message_id[16],
                           const trilha_outbox_correction *correction, trilha_text diff, trilha_outbox_corrected *ret,
                           trilha_error *err);
  /* stated_us 0: now. */
  trilha_status (*record)(trilha_outbox_store *store, const unsigned char message_id[16],
                          const trilha_outbox_receipt *receipt, int64_t stated_us, bool *ret_new, trilha_error *err);

  /* message_id NULL: any; after NULL: from the last that came. */
  trilha_status (*inbox_list)(trilha_outbox_store *store, const trilha_inbox_filter *filter,
                              const unsigned char *message_id, const trilha_inbox_place *after,
                              trilha_inbox_entry_visit visit, void *user, trilha_error *err);
  /* Those with a number below `below`. */
  trilha_status (*inbox_conflicts)(trilha_outbox_store *store, const trilha_inbox_filter *filter,
                                   const unsigned char *message_id, int64_t below, trilha_inbox_conflict_visit visit,
                                   void *user, trilha_error *err);

  trilha_status (*duties)(trilha_outbox_store *store, trilha_outbox_duties *ret_duties, trilha_error *err);

  /* Registers the worker when it is not. */
  trilha_status (*worker_beat)(trilha_outbox_store *store, const trilha_worker_beat *beat,
                               trilha_beat_answer *ret_answer, trilha_error *err);
  trilha_status (*worker_end)(trilha_outbox_store *store, const trilha_worker_beat *beat, trilha_error *err);
  trilha_status (*workers)(trilha_outbox_store *store, trilha_outbox_worker_visit visit, void *user, trilha_error *err);
  trilha_status (*worker_drain)(trilha_outbox_store *store, trilha_text worker, trilha_text user, trilha_text reason,
                                trilha_error *err);

  /* ret_new false: that holder held them before. CONFLICT (PATH_HELD_BY_OTHER). */
  trilha_status (*path_hold)(trilha_outbox_store *store, const trilha_outbox_path *path, bool *ret_new,
                             trilha_error *err);
  /* NOT_FOUND (PATH_NOT_HELD); CONFLICT (IMPORT_CHANGED) unless `override`. *ret_woken: lanes. */
  trilha_status (*path_take)(trilha_outbox_store *store, trilha_text pattern, bool override, trilha_text user,
                             trilha_text reason, int64_t *ret_woken, trilha_error *err);
  trilha_status (*paths)(trilha_outbox_store *store, trilha_outbox_path_visit visit, void *user, trilha_error *err);
  /* One transaction each. CONFLICT (IMPORT_CLOSED, IMPORT_PATH, IMPORT_ORDER, IMPORT_CHANGED); INVALID (IMPORT_TABLE,
   * or what enqueue refuses). */
  trilha_status (*import_begin)(trilha_outbox_store *store, trilha_outbox_import_step *step, trilha_error *err);
  trilha_status (*import_batch)(trilha_outbox_store *store, trilha_outbox_import_step *step, trilha_error *err);

  trilha_status (*gauges)(trilha_outbox_store *store, trilha_outbox_gauge_visit visit, void *user, trilha_error *err);
  trilha_status (*quotas)(trilha_outbox_store *store, trilha_outbox_quota_visit visit, void *user, trilha_error *err);

  /* One transaction. */
  trilha_status (*purge_inbox)(trilha_outbox_store *store, trilha_purge_batch *batch, trilha_error *err);
} trilha_outbox_operations;

/* What a handle knows of its outbox's migrations. */
typedef enum trilha_outbox_version {
  TRILHA_OUTBOX_UNREAD,
  TRILHA_OUTBOX_UNKNOWN, /* it is being read, or there is no outbox */
  TRILHA_OUTBOX_OUTDATED,
  TRILHA_OUTBOX_USABLE
} trilha_outbox_version;

struct trilha_outbox_store { /* first member of an adapter's own struct */
  const trilha_outbox_operations *op;
  const char *schema;         /* its name; NULL on SQLite without a prefix */
  const char *last_migration; /* the mark that ends this release's migrations */
  atomic_int version;         /* a trilha_outbox_version, kept by store/migrations */
};

/* USAGE (SCHEMA_INVALID_NAME) unless ^[a-z][a-z0-9_]*$ of at most TRILHA_OUTBOX_SCHEMA_BYTES_MAX bytes and not the
 * database's own. */
trilha_status trilha_outbox_schema_check(const char *schema, trilha_error *err) TRILHA_MUST_USE;
/* `sql` with each {{p}} replaced, appended to out. */
void trilha_outbox_sql(trilha_buffer *out, const char *sql, const char *prefix);
/* The statement that books a migration, for people who run the SQL by hand: `sql` with @NAME@ and @CHECKSUM@ replaced.
 */
void trilha_outbox_sql_record(trilha_buffer *out, const char *sql, const trilha_sql_migration *migration,
                              const char *prefix);

#endif
