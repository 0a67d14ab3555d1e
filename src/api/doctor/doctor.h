/* doctor: compares what is declared with the service, the databases and the brokers, and reports findings with their
 * remedies. Module header.
 *
 * It is the only place that decides what is fine, broken or unknown. `trilha doctor`, `trilha status`, the service and
 * the Node addon render its findings. It changes nothing. One run belongs to one thread. */
#ifndef TRILHA_DOCTOR_DOCTOR_H
#define TRILHA_DOCTOR_DOCTOR_H

#include "base/text.h"
#include "doctor/advice.h"
#include "trilha/archive.h"
#include "trilha/outbox.h"

/* --- findings ------------------------------------------------------------------------------------------------- */

enum {
  TRILHA_DOCTOR_LOCK_TIMEOUT_MS = 5000,
  TRILHA_DOCTOR_UNPURGED_DAYS = 60,
  TRILHA_DOCTOR_GRACE_S = 15 /* work is stalled when it has not moved for this long beyond its time limit */
};

typedef enum trilha_finding_level {
  TRILHA_FINDING_OK,
  TRILHA_FINDING_SKIPPED, /* the check could not be made, for example with this role */
  TRILHA_FINDING_WARNING, /* nothing is stuck, but it needs attention */
  TRILHA_FINDING_PROBLEM  /* something is stuck or unsafe */
} trilha_finding_level;

/* Remedies that the API offers, as bits. view.c has their names and routes, in the order in which they are offered. */
enum {
  TRILHA_ACTION_START_PART = 1 << 0,
  TRILHA_ACTION_RELOAD_INSTANCE = 1 << 1,
  TRILHA_ACTION_RETRY_LANES = 1 << 2,
  TRILHA_ACTION_DISCARD_LANES = 1 << 3,
  TRILHA_ACTION_PROBE = 1 << 4,
  TRILHA_ACTION_RESUME_DESTINATION = 1 << 5,
  TRILHA_ACTION_RESUME_CONSUMER = 1 << 6,
  TRILHA_ACTION_RETRY_DEAD_LETTERS = 1 << 7,
  TRILHA_ACTION_DISMISS_DEAD_LETTERS = 1 << 8,
  TRILHA_ACTION_RETIRE_CONSUMER = 1 << 9,
  TRILHA_ACTION_PAUSE_TENANT = 1 << 10,
  TRILHA_ACTION_RESUME_TENANT = 1 << 11
};

/* What programs read of a finding. Every text may be absent. */
typedef struct trilha_finding_about {
  const char *kind;  /* stable name, such as "lanes_dead"; NULL: only its check has a name */
  trilha_text code;  /* an error code */
  trilha_text cause; /* as the other side gave it; may name hosts and paths */
  trilha_text source, destination, tenant, colonia, instance, part;
  trilha_text schema;     /* of the source */
  bool is_declared;       /* the source is in the configuration */
  trilha_text message_id; /* one of the messages that failed */
  trilha_text cause_id;   /* selects these failures among others with their code */
  trilha_text error_class, error_location;
  trilha_text message_type;   /* selects the lanes without a handler */
  int64_t dead;               /* dead letters among the counted lanes */
  trilha_text since, next_at; /* next_at: of the next try */
  int64_t count;              /* of lanes, events or cursors; 0: none is counted */
  unsigned actions;
  bool is_unknown; /* the check could not run; the level says how much that matters */
} trilha_finding_about;

/* The sentences that depend on the reader, without their full stops. Each may be NULL or empty. */
typedef struct trilha_finding_extras {
  const char *thrower;        /* ends the headline of one cause with the code that threw, so it needs a login */
  const char *example;        /* names an aggregate and the code that threw, so it needs a login */
  const char *public_example; /* stands in for it in health reports, which are public and get logged */
  const char *commands;       /* for a reader without buttons */
} trilha_finding_extras;

/* Borrowed for the visit. Its texts may hold users' text. */
typedef struct trilha_finding {
  trilha_finding_level level;
  const char *check;   /* stable name, such as "lanes" */
  const char *subject; /* "log", "outbox NAME", … */
  const char *text;    /* what it means, in the language of the options */
  const char *fix;     /* a shell command; NULL: nothing to do */
  const char *text_pt; /* may be NULL */
  trilha_finding_about about;
  const char *headline, *headline_pt; /* the first sentence of each text; NULL: all of it */
  trilha_finding_extras extras, extras_pt;
} trilha_finding;

/* --- what is declared ----------------------------------------------------------------------------------------- */

typedef struct trilha_doctor_destination {
  const char *name;
  const char *const *types; /* the service adds their routes */
  size_t type_count;
  const char *transport; /* its kind, such as "webhook"; NULL: unknown */
  bool is_unsigned;      /* a webhook without a secret */
  const char *formerly;  /* may be NULL */
} trilha_doctor_destination;

typedef struct trilha_doctor_outbox {
  const char *name;            /* the source's, or else the schema's */
  const char *url, *schema;    /* schema may be NULL */
  bool is_declared;            /* otherwise it was found in the store, and has nothing of the following */
  const trilha_text *expected; /* destinations that must have a route; terminated */
  size_t expected_count;
  const trilha_doctor_destination *destinations; /* those that the service delivers to */
  size_t destination_count;
} trilha_doctor_outbox;

typedef struct trilha_doctor_consumer {
  const char *colony, *group; /* the group may be NULL */
  const char *const *types;
  size_t type_count;
  bool from_start;
  int64_t timeout_ms; /* of one call; 0: none */
} trilha_doctor_consumer;

/* The connections that one instance of the service shares for one PostgreSQL connection string. */
typedef struct trilha_doctor_pool {
  const char *url;
  char setting[40];    /* the first that has this string */
  int64_t connections; /* at most */
} trilha_doctor_pool;

/* The configuration, as far as the checks need it. All zero: nothing is declared. */
typedef struct trilha_doctor_declared {
  const trilha_doctor_outbox *outboxes;
  size_t outbox_count;
  const trilha_doctor_consumer *consumers;
  size_t consumer_count;
  const trilha_doctor_pool *pools; /* none: the limits on connections are not checked */
  size_t pool_count;
  bool serves;       /* the file is meant for the service, so one instance counts even if none runs */
  bool names_store;  /* the log's store is not the default */
  bool without_log;  /* the installation has no event log */
  const char *kafka; /* the settings as JSON */
  const char *key_database, *erasure_ledger;
  bool archives;              /* the service does */
  const char *archive_before; /* the time before which it would archive now */
  /* Gives a handle the archive's settings. */
  trilha_status (*use_archive)(const void *user, trilha *log, trilha_error *error);
  /* Whether a setting of this section, or with NULL of this source, has a text or a number other than 0. */
  bool (*is_set)(const void *user, const char *section, const char *source, const char *setting);
  const void *user;
} trilha_doctor_declared;

/* --- running -------------------------------------------------------------------------------------------------- */

typedef struct trilha_instances trilha_instances;

typedef struct trilha_doctor_options {
  trilha_doctor_declared declared;
  const char *store_url, *keyring;
  const char *nearby_store;          /* the URL of a database that a reader who named none may mean; may be NULL */
  bool application_has_keyring;      /* its code names one, which the checks do not read */
  trilha *log;                       /* open and configured, for quick checks; NULL: store_url is opened */
  const trilha_instances *instances; /* NULL: they are read from the log */
  trilha_advice advice;              /* completes the commands; each finding adds its own outbox and language */
  const char *only_source;           /* NULL: the log and every outbox */
  bool without_outboxes;
  bool without_databases;    /* leave out what trilha_doctor_run_database() checks */
  bool without_brokers;      /* use the stored answers of Kafka, however old */
  int64_t old_transaction_s; /* from this age on a transaction is reported; negative: 300 */
  bool portuguese;
  bool may_name_places; /* otherwise a finding's text has an error's code, without host or path */
  bool quick;           /* leave out the checks that need the owner, or that read the history or the archive */
  void (*visit)(void *user, const trilha_finding *finding);
  void *user;
} trilha_doctor_options;

void trilha_doctor_run(const trilha_doctor_options *options);

/* Parts of a run, for a caller that keeps its connections and repeats the checks. `where` NULL means the log. */

/* Checks an outbox that the caller has opened, or failed to open with `error`. */
void trilha_doctor_run_outbox(const trilha_doctor_options *options, const trilha_doctor_outbox *where,
                              trilha_outbox *outbox, const trilha_error *error);
/* Checks the server or file itself, on a new connection. */
void trilha_doctor_run_database(const trilha_doctor_options *options, const trilha_doctor_outbox *where);
/* Checks one tenant's lanes, and reports nothing of another's. */
void trilha_doctor_run_tenant(const trilha_doctor_options *options, const trilha_doctor_outbox *where,
                              trilha_outbox *outbox, trilha_text tenant);
/* Reports a store that failed with `error`, or with NULL one whose checks have not finished in time. */
void trilha_doctor_run_failure(const trilha_doctor_options *options, const trilha_doctor_outbox *where,
                               const trilha_error *error);
/* Reports that the outboxes are left out, because the reader may not list them. */
void trilha_doctor_run_unlisted(const trilha_doctor_options *options);
/* Reports that the caller, a service, cannot write to the audit trail. */
void trilha_doctor_run_unaudited(const trilha_doctor_options *options, const char *code);

/* What an application knows about its own relay of an outbox. All zero: nothing is wrong. */
typedef struct trilha_doctor_application {
  trilha_text relay_code, purge_code; /* of errors that last */
  bool transient;                     /* the relay only waits for its database */
  trilha_text unrouted[TRILHA_OUTBOX_DESTINATIONS_MAX];
  size_t unrouted_count;
  const char *missing_option; /* that would purge an outbox that is old and was never purged */
} trilha_doctor_application;
/* Reports that state, without asking a database. */
void trilha_doctor_run_application(const trilha_doctor_options *options, const trilha_doctor_outbox *where,
                                   const trilha_doctor_application *state);

/* Visits the declared outboxes, or without any those in the store. */
void trilha_doctor_each_outbox(const trilha_doctor_options *options,
                               void (*visit)(void *user, const trilha_doctor_outbox *outbox), void *user);
/* False if that is declared, or if the store answers, has outboxes or the configuration has sources, and no event log
 * was installed. */
bool trilha_doctor_expects_log(const trilha_doctor_options *options);

/* False for a subcommand that this system refuses, such as "serve --reload" on Windows. */
bool trilha_doctor_runs_here(const char *subcommand);
/* Appends a blank and `word`, quoted for a POSIX shell where it needs that. */
void trilha_doctor_add_word(trilha_buffer *command, trilha_text word);

#endif
