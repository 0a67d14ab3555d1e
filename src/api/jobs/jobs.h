/* jobs: the named calls behind trilha_async_call(), which take and return JSON. Module header.
 *
 * Names, arguments and results are the interface of the language packages: src/api/jobs/README.md lists them. */
#ifndef TRILHA_JOBS_JOBS_H
#define TRILHA_JOBS_JOBS_H

#include "trilha/private/bindings.h"

/* Every member may be NULL. */
typedef struct trilha_job_caller {
  trilha_async *async;
  const char *store_url; /* of its log */
  trilha_async_part part;
  void *user;
} trilha_job_caller;

trilha_status trilha_jobs_run(const trilha_job_caller *caller, const char *name, const char *arguments, char **ret_json,
                              trilha_error *err) TRILHA_MUST_USE;

/* Implements trilha_async_start_relay(). */
trilha_status trilha_jobs_start_relay(trilha_async *async, const char *options, uint64_t token, int64_t *ret_id,
                                      trilha_error *error) TRILHA_MUST_USE;

#endif
