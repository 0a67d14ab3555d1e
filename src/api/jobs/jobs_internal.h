/* jobs: a running job, and its arguments. Private header. */
#ifndef TRILHA_JOBS_JOBS_INTERNAL_H
#define TRILHA_JOBS_JOBS_INTERNAL_H

#include "async/async.h"
#include "base/error.h"
#include "doctor/picture.h"
#include "jobs/jobs.h"
#include "operations/operations.h"
#include "trilha/purge.h"
#include "view/object.h"

typedef struct trilha_job {
  trilha_job_caller caller;
  trilha *handle;
  trilha_outbox *outbox;             /* of trilha_job_open_outbox() */
  const trilha_operation *operation; /* if the job is one */
  trilha_arena arena;
  struct trilha_job_argument *arguments;
  size_t argument_count;
  trilha_error invalid; /* the first failure of a getter: check it once, after reading all arguments */
  trilha_buffer out;    /* the result; empty: null */
} trilha_job;

typedef struct trilha_job_kind {
  const char *name;
  trilha_status (*run)(trilha_job *job, trilha_error *error);
  const char *arguments; /* their names, between blanks, with a.b for a member of the object a; NULL: it takes a record,
                            and ignores what it does not need */
  bool without_log;
} trilha_job_kind;

/* Each ends with a zero item. */
extern const trilha_job_kind trilha_consumer_jobs[], trilha_dead_letter_jobs[], trilha_event_jobs[],
    trilha_health_jobs[], trilha_outbox_jobs[], trilha_setup_jobs[], trilha_subject_jobs[], trilha_metrics_jobs[],
    trilha_repair_jobs[], trilha_retention_jobs[], trilha_console_jobs[], trilha_declare_jobs[],
    trilha_recurring_jobs[], trilha_erasure_jobs[], trilha_relay_jobs[];

/* Sends `job->out` ahead of the result, and empties it. */
trilha_status trilha_job_send_part(trilha_job *job, trilha_error *err);

/* --- arguments.c: a missing or null argument is absent, 0 or false. Texts are terminated. --- */

/* Release with trilha_job_arguments_done(), also after a failure. */
trilha_status trilha_job_arguments_read(trilha_job *job, const trilha_job_kind *kind, const char *json,
                                        trilha_error *err) TRILHA_MUST_USE;
void trilha_job_arguments_done(trilha_job *job);
/* Cannot fail. */
trilha_text trilha_job_text(const trilha_job *job, const char *name);
/* Refuses an absent or empty text. */
trilha_text trilha_job_required(trilha_job *job, const char *name);
const trilha_text *trilha_job_list(const trilha_job *job, const char *name, size_t *ret_count);
/* A list of arrays of `width` texts each, as one list. */
const trilha_text *trilha_job_tuples(trilha_job *job, const char *name, size_t width, size_t *ret_count);
/* A list of objects. The getters read the member b of an item of the list a as a.b, and report to that item. */
trilha_job *trilha_job_items(const trilha_job *job, const char *name, size_t *ret_count);
/* Refuses U+0000. */
const char *trilha_job_string(trilha_job *job, const char *name);
/* These refuse a negative number. */
int64_t trilha_job_integer(trilha_job *job, const char *name);
unsigned trilha_job_unsigned(trilha_job *job, const char *name);
/* The same for an item of the list `name`. */
unsigned trilha_job_unsigned_item(trilha_job *job, const char *name, trilha_text item);
bool trilha_job_flag(trilha_job *job, const char *name);
bool trilha_job_is_object(const trilha_job *job, const char *name);

/* --- outbox.c --- */

#define TRILHA_JOB_OUTBOX "url schema lockTimeoutMs "
trilha_outbox_options trilha_job_outbox_options(trilha_job *job);
/* Call it after reading the other arguments, because it reports their failure too. The outbox closes with the job. */
trilha_status trilha_job_open_outbox(trilha_job *job, trilha_error *error) TRILHA_MUST_USE;

/* --- operation.c --- */

void trilha_job_operation_arguments(trilha_buffer *out, const trilha_operation *operation);
trilha_status trilha_job_operate(trilha_job *job, trilha_error *error);

/* --- health.c: these only read the job, so several threads may call them --- */

/* For quick checks that add their findings to `picture`. */
trilha_doctor_options trilha_job_health_options(const trilha_job *job, trilha_picture *picture);
/* Checks an outbox and this process's relays of it. The caller has opened the outbox, or failed to with `error`. */
void trilha_job_check_outbox(const trilha_job *job, const trilha_doctor_options *options,
                             const trilha_doctor_outbox *where, trilha_outbox *outbox, const trilha_error *error);

/* --- retention.c --- */

#define TRILHA_JOB_DAY_MS INT64_C(86400000)
#define TRILHA_JOB_RETENTION                                                                      \
  "retention retention.messagesMs retention.inboxMs retention.receiptsMs retention.aggregatesMs " \
  "retention.inboxMarksMs retention.retryMs retention.restoreMs "
/* Reads and validates the periods, as a getter does. False: the argument is absent or false. */
bool trilha_job_retention(trilha_job *job, trilha_purge_options *ret_retention);

/* --- json.c --- */

/* `result` may be NULL. */
void trilha_job_write_error(trilha_buffer *out, const trilha_error *error, const trilha_publish_result *result);
void trilha_job_write_diagnostic(trilha_buffer *out, const trilha_diagnostic *diagnostic);

#endif
