/* doctor/check: what a check is given, and how it reports. Checks are listed in doctor.c. */
#ifndef TRILHA_DOCTOR_CHECK_H
#define TRILHA_DOCTOR_CHECK_H

#include "base/arena.h"
#include "doctor/doctor.h"
#include "doctor/instances.h"
#include "trilha/delivery.h"
#include "trilha/inspect.h"
#include "trilha/outbox_browse.h"
#include "trilha/restore.h"

/* For the conversion "%.*s". */
#define TEXT_ARGUMENTS(text) (int)(text).size, (text).data == NULL ? "" : (text).data

/* The members of trilha_finding_extras. */
typedef enum trilha_extra {
  TRILHA_EXTRA_THROWER,
  TRILHA_EXTRA_EXAMPLE,
  TRILHA_EXTRA_PUBLIC_EXAMPLE,
  TRILHA_EXTRA_COMMANDS,
  TRILHA_EXTRAS
} trilha_extra;

typedef struct trilha_doctor_standings {
  trilha_buffer rows;   /* of trilha_outbox_standing */
  trilha_buffer groups; /* of trilha_outbox_blocked_group */
  trilha_arena texts;
  bool is_read, has_lanes;
} trilha_doctor_standings;

typedef struct trilha_doctor {
  const trilha_doctor_options *options;
  const char *check, *subject; /* of the findings that follow */
  trilha *log;                 /* open during the log's checks */
  trilha_outbox *outbox;       /* open during an outbox's checks */
  const trilha_doctor_outbox *where;
  const trilha_instances *instances;                             /* NULL: not known */
  trilha_buffer fix;                                             /* of the next finding */
  bool fix_needs_linux;                                          /* likewise */
  trilha_finding_about about;                                    /* likewise */
  trilha_buffer evidence, evidence_pt;                           /* likewise */
  trilha_buffer extras[TRILHA_EXTRAS], extras_pt[TRILHA_EXTRAS]; /* likewise */
  size_t reported;                    /* findings of the running check; raise it to report nothing at all */
  trilha_error write_error;           /* why the log's database takes no writes, if a check found that */
  trilha_buffer copies;               /* the URLs of the databases that were reported as copies */
  trilha_buffer unserved;             /* this outbox's destinations that are stalled or have no worker */
  trilha_doctor_standings standings;  /* of this outbox */
  trilha_consumer_states *partitions; /* as the brokers just reported them, which the store may not have taken */
  bool awaits_ledger;                 /* this outbox does, and that was reported */
  bool is_locked_out;                 /* a check has timed out behind another session's lock */
} trilha_doctor;

/* Reports a finding of the running check, with the fix and the details that were set since the last one. A check that
 * reports nothing has passed.
 *
 * The first sentence of each format is the headline, and the last is the action. "{one|many}" in a format is chosen by
 * about.count. */
void trilha_doctor_report(trilha_doctor *d, trilha_finding_level level, const char *en, const char *pt, ...)
    TRILHA_PRINTF(3, 5) TRILHA_PRINTF(4, 5);
/* Adds a sentence, without its full stop, that follows the headline of the next finding. */
void trilha_doctor_evidence(trilha_doctor *d, const char *en, const char *pt, ...) TRILHA_PRINTF(2, 4)
    TRILHA_PRINTF(3, 4);
/* Appends to a sentence of the next finding that only some readers get. */
void trilha_doctor_extra(trilha_doctor *d, trilha_extra which, const char *en, const char *pt, ...) TRILHA_PRINTF(3, 5)
    TRILHA_PRINTF(4, 5);
/* Adds what to do about a database's error code, as evidence. False: it has no advice. */
bool trilha_doctor_advise(trilha_doctor *d, trilha_text code);
bool trilha_doctor_may_be_lock(trilha_text code);
/* Reports a failed call: skipped if the role may not make it, otherwise a problem. Sets a fix unless one is set. */
void trilha_doctor_report_error(trilha_doctor *d, const trilha_error *error);
/* The same for a call whose visitor may have run out of memory, which leaves `error` empty. */
void trilha_doctor_report_failure(trilha_doctor *d, trilha_status status, trilha_error *error);

/* Drops the details of the next finding, and keeps the running check from being reported as passed. */
void trilha_doctor_omit(trilha_doctor *d);
/* Adds a URL to a list of terminated ones. False: it was there. */
bool trilha_doctor_is_first(trilha_buffer *urls, const char *url);

void trilha_doctor_clear_fix(trilha_doctor *d);
/* Sets the fix to `trilha SUBCOMMAND` on the log or outbox that is being checked. Users' text goes through
 * trilha_doctor_fix_option(), never into `subcommand`. */
void trilha_doctor_fix(trilha_doctor *d, const char *subcommand);
void trilha_doctor_fix_option(trilha_doctor *d, const char *option, trilha_text value);
/* Sets the fix to a command that is about no single outbox, such as `trilha serve`. */
void trilha_doctor_fix_configured(trilha_doctor *d, const char *subcommand);
/* Sets the fix to the command that runs this consumer. */
void trilha_doctor_fix_by_starting(trilha_doctor *d, const trilha_consumer_state *consumer);
/* Adds a statement of sql/postgres/queries/fixes.sql to the fix, as a psql command. `argument` may be NULL. */
void trilha_doctor_fix_sql(trilha_doctor *d, const char *statement, const char *argument);

/* Frame one check. The end reports it as passed if it reported nothing. */
void trilha_doctor_begin(trilha_doctor *d, const char *check);
void trilha_doctor_end(trilha_doctor *d);

/* Reports the connection and the migrations of the log or outbox whose opening gave `status`. False: no other check
 * of it can be made. */
bool trilha_doctor_opened(trilha_doctor *d, trilha_status status, const trilha_error *error);

/* absent.c: reports a log or an outbox that is missing or outdated. */
void trilha_doctor_report_absent(trilha_doctor *d, const trilha_error *error);

/* connections.c: of the installation, once the instances are read. It frames its own check. */
void trilha_doctor_connections(trilha_doctor *d);

/* progress.c: work that is due and does not move. */
typedef struct trilha_stall {
  const trilha_instance_part *part; /* that should do the work; may be NULL */
  int64_t seconds;
  int64_t locked_by; /* the process that has locked the work; 0: none is known */
} trilha_stall;
/* Each adds evidence, the action and the fix to the next finding, whose format is then only a headline. The first does
 * nothing, and returns false, unless another session blocks Trilha. The second always does, and keeps an error that
 * d->about already has. */
bool trilha_doctor_explain_by_blocker(trilha_doctor *d, trilha_stall stall);
/* Sets write_error if the log's disk is full. A consumer or worker outside the service has nowhere to report that. */
void trilha_doctor_try_disk(trilha_doctor *d);
void trilha_doctor_explain(trilha_doctor *d, trilha_stall stall);
/* Adds the open transaction that has locked rows of Trilha's work, as a possible cause. False: there is none. */
bool trilha_doctor_explain_by_suspect(trilha_doctor *d);
/* Seconds since a timestamp; 0 if it is absent. */
int64_t trilha_doctor_age_s(trilha_text time);

/* crashes.c. They add to the checks of an outbox's lanes and of the log's cursors. */
void trilha_doctor_crashed_messages(trilha_doctor *d);
void trilha_doctor_crashed_events(trilha_doctor *d);
/* Adds a message of the next finding's destination whose process died, as the cause. False: there is none. */
bool trilha_doctor_explain_by_crash(trilha_doctor *d);

/* partitions.c */
void trilha_doctor_partitions(trilha_doctor *d);

/* kafka.c: of the installation. */
void trilha_doctor_compacted_topics(trilha_doctor *d);
void trilha_doctor_kafka(trilha_doctor *d);
/* kafka_consumers.c: of the log. */
void trilha_doctor_kafka_consumers(trilha_doctor *d);
void trilha_doctor_set_aside(trilha_doctor *d);

/* kafka_sending.c: adds to a log's cursors. */
void trilha_doctor_forwarder(trilha_doctor *d);

/* instances.c: the parts and reloads of the service. */
void trilha_doctor_service(trilha_doctor *d);
/* Sets the fix and the action that make the service run what the file declares, and adds a silent instance as
 * evidence. True: an instance runs. */
bool trilha_doctor_fix_by_serving(trilha_doctor *d);
/* Sets the fix and the action that start a part that has ended. */
void trilha_doctor_fix_by_part(trilha_doctor *d, const trilha_instance_part *part);

/* The log. */
void trilha_doctor_archive(trilha_doctor *d);
void trilha_doctor_attachments(trilha_doctor *d);
void trilha_doctor_cursors(trilha_doctor *d);
void trilha_doctor_declared_consumers(trilha_doctor *d);
void trilha_doctor_dead_letters(trilha_doctor *d);
void trilha_doctor_keys(trilha_doctor *d);
void trilha_doctor_subject_keys(trilha_doctor *d);

/* standings.c. The first call for an outbox reads them. The texts are valid until they are forgotten. */
trilha_status trilha_doctor_each_standing(trilha_doctor *d, trilha_outbox_standing_visit visit, void *user,
                                          trilha_error *error) TRILHA_MUST_USE;
void trilha_doctor_forget_standings(trilha_doctor *d);
/* Reads the groups of waiting lanes. The first function does so too, for all tenants. */
trilha_status trilha_doctor_read_groups(trilha_doctor *d, trilha_text tenant, trilha_error *error) TRILHA_MUST_USE;
/* NULL after the last. */
const trilha_outbox_blocked_group *trilha_doctor_group_at(const trilha_doctor *d, size_t index);
/* The destination's lanes that wait for this reason. */
int64_t trilha_doctor_waiting(const trilha_doctor *d, trilha_text destination, trilha_wait_reason reason);

/* An outbox. */
void trilha_doctor_outbox_role(trilha_doctor *d);
void trilha_doctor_workers(trilha_doctor *d);
/* Whether that check has reported that nothing is sent to this destination. */
bool trilha_doctor_is_unserved(const trilha_doctor *d, trilha_text destination);
/* With the option that suits the destination's declared transport. */
void trilha_doctor_fix_by_reconciling(trilha_doctor *d, trilha_text destination);
void trilha_doctor_lanes(trilha_doctor *d);
/* Adds the next finding's count of lanes as evidence, unless it is 0. */
void trilha_doctor_add_waiting(trilha_doctor *d);
/* Adds the most frequent failure among the lanes that lack a worker at the next finding's destination, if any. */
void trilha_doctor_add_last_failure(trilha_doctor *d);
/* Only the blocked lanes of one tenant. */
void trilha_doctor_tenant_lanes(trilha_doctor *d, trilha_text tenant);
void trilha_doctor_inbox(trilha_doctor *d);

/* application.c */
void trilha_doctor_hosted_relay(trilha_doctor *d, const trilha_doctor_application *state);

/* routes.c. It adds to the check of an outbox's workers. */
/* It lists in `explained` the destinations whose lack of a worker it has explained. */
void trilha_doctor_route_obstacles(trilha_doctor *d, trilha_buffer *explained);
/* Whether a running worker declares this handler, so that a fault of its route is among those obstacles. */
bool trilha_doctor_is_declared_live(trilha_doctor *d, const char *name, const char *type);

/* hung.c. It adds to the check of an outbox's workers. */
void trilha_doctor_hung_workers(trilha_doctor *d);
/* Adds the option of the time limit as evidence, if the next finding is about HANDLER_TIMED_OUT. */
void trilha_doctor_name_time_limit(trilha_doctor *d);

/* delayed.c. It adds to the check of an outbox's lanes. */
void trilha_doctor_delayed(trilha_doctor *d);

/* losses.c. The first adds to the check of an outbox's lanes, and returns whether a destination has lost messages. The
 * second adds the advice on an ordered inbox's gap to the next finding. The last adds to the check of a restore. */
bool trilha_doctor_losses(trilha_doctor *d);
void trilha_doctor_advise_on_gap(trilha_doctor *d);
void trilha_doctor_receiver(trilha_doctor *d);

/* Either of the two. */
void trilha_doctor_rights(trilha_doctor *d);
void trilha_doctor_restore(trilha_doctor *d);
void trilha_doctor_fix_restore_step(trilha_doctor *d, const char *step);
/* holds.c */
void trilha_doctor_fix_on_log(trilha_doctor *d, const char *subcommand);
/* Reports an outbox's wait for the erasure ledger, and the workers that lack it. */
void trilha_doctor_holds(trilha_doctor *d, const trilha_restore_state *state);
/* Once for each database, whichever check meets it first. */
void trilha_doctor_report_copy(trilha_doctor *d);
void trilha_doctor_counters(trilha_doctor *d);
void trilha_doctor_growth(trilha_doctor *d);

/* A database, once however many parts it holds: version, durability, transactions, disk. */
void trilha_doctor_database(trilha_doctor *d, const char *url);

#endif
