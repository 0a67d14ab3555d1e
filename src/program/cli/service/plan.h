/* cli/plan: the parts that a configuration declares for this instance. */
#ifndef TRILHA_CLI_SERVICE_PLAN_H
#define TRILHA_CLI_SERVICE_PLAN_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/hash.h"
#include "cli/service/part.h"

typedef struct trilha_planned_part {
  trilha_part part; /* first, so that a trilha_part leads here */
  const trilha_part_kind *kind;
  unsigned char digest[TRILHA_SHA256_SIZE]; /* of everything whose change restarts it */
  trilha_diagnostics sink;
  atomic_bool stopping;
  _Atomic int64_t stepped_ns;
  pthread_mutex_t mutex; /* guards what follows */
  trilha_error retried;  /* the last error that the part handled by trying again */
  int64_t retried_us;    /* 0: none */
} trilha_planned_part;

struct trilha_plan {
  const trilha_cli *cli;
  const trilha_config *config;
  trilha_diagnostics sink;
  trilha_foreground *foreground; /* NULL in the service */
  const trilha_part_kind *kind;  /* the one that is planning */
  trilha_planned_part **parts;   /* set an entry to NULL to take it over; see trilha_planned_free() */
  size_t count;
  bool declares_parts; /* including those that are switched off */
  bool configures_api, runs_api;
  bool without_log; /* serve.event_log is false, or the caller set it */
  bool is_partial;  /* serve.only or serve.skip removed a part */
};

/* kinds.c. Ended by NULL. */
extern const trilha_part_kind *const trilha_part_kinds[];
extern const trilha_part_kind trilha_part_kind_setup, trilha_part_kind_worker, trilha_part_kind_consumer,
    trilha_part_kind_kafka;

/* Set `cli`, `config` and `sink` first. Call trilha_plan_done() afterwards, also on failure. */
trilha_status trilha_plan_make(trilha_plan *plan, trilha_error *error) TRILHA_MUST_USE;
/* Whether serve.only and serve.skip leave the part KIND/name/detail to this instance. `detail` may be NULL. */
bool trilha_plan_selects(const trilha_config *config, const trilha_part_kind *kind, const char *name,
                         const char *detail);
/* The name of a part that needs the event log, or NULL. */
const char *trilha_plan_log_user(const trilha_plan *plan);
void trilha_plan_done(trilha_plan *plan);

/* Calls the kind's `open`, unless the part is open. Call trilha_planned_close() afterwards, also on failure. */
trilha_status trilha_planned_open(trilha_planned_part *planned, trilha_error *error) TRILHA_MUST_USE;
void trilha_planned_close(trilha_planned_part *planned);
/* Closes and frees it. Takes NULL. */
void trilha_planned_free(trilha_planned_part *planned);

#endif
