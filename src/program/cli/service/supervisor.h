/* cli/supervisor: runs each part on a thread, restarts it after a failure, and applies a changed plan.
 *
 * One thread owns the supervisor. Other threads may only stop it, start a part again and write its state. */
#ifndef TRILHA_CLI_SERVICE_SUPERVISOR_H
#define TRILHA_CLI_SERVICE_SUPERVISOR_H

#include "cli/service/plan.h"
#include "doctor/picture.h"

enum {
  TRILHA_PART_RESTART_MS_MIN = 1000,  /* pause after a first failure; it doubles with each further one */
  TRILHA_PART_RESTART_MS_MAX = 30000, /* longest pause; a run that lasts longer resets it */
  TRILHA_SERVE_SETUP_WAIT_MS = 10000  /* how long the listeners wait for the sources' setup at the start */
};

typedef struct trilha_supervisor trilha_supervisor;

trilha_status trilha_supervisor_new(trilha_supervisor **ret_supervisor, trilha_error *error) TRILHA_MUST_USE;
/* Opens and closes each part of the plan that is new or changed. Returns the first error. */
trilha_status trilha_supervisor_validate(trilha_supervisor *supervisor, const trilha_plan *plan,
                                         trilha_error *error) TRILHA_MUST_USE;
/* Declares those parts to their sources. Only a refusal of the file is an error: the parts retry after any other. */
trilha_status trilha_supervisor_announce(trilha_supervisor *supervisor, const trilha_plan *plan, bool dry_run,
                                         trilha_error *error) TRILHA_MUST_USE;
/* Stops the parts that the plan changes or lacks, and starts its new ones, each after its predecessor has ended. Does
 * not wait. Each started part retains `config`, which is the plan's. */
void trilha_supervisor_apply(trilha_supervisor *supervisor, trilha_plan *plan, trilha_config *config);
/* Returns when each source's setup has succeeded or failed once, or after TRILHA_SERVE_SETUP_WAIT_MS. It fails if an
 * outbox has refused the file. */
trilha_status trilha_supervisor_await_setup(trilha_supervisor *supervisor, trilha_error *error) TRILHA_MUST_USE;
/* Starts a part that has ended, or ends the pause of one that has failed. Does nothing to any other. */
void trilha_supervisor_start_again(trilha_supervisor *supervisor, const char *name);
/* Calls `changed` after a part has started, failed or ended, with the supervisor locked. Set it before any part starts.
 */
void trilha_supervisor_watch(trilha_supervisor *supervisor, void (*changed)(void *user), void *user);
/* Asks every part to stop, without waiting. */
void trilha_supervisor_stop(trilha_supervisor *supervisor);
/* Stops every part and waits for it. NULL is allowed. */
void trilha_supervisor_free(trilha_supervisor *supervisor);

/* Runs a plan in the foreground, without restarts, until all parts have ended. The first failure stops the others and
 * is returned; so does SIGINT or SIGTERM, which is no failure. Call trilha_cli_stop_hold() before any thread starts. */
trilha_status trilha_supervisor_run(trilha_plan *plan, trilha_error *error) TRILHA_MUST_USE;

void trilha_supervisor_write_metrics(trilha_supervisor *supervisor, trilha_buffer *out);
/* Adds the member "parts". Returns false if one is failing or has ended early. */
bool trilha_supervisor_write_parts(trilha_supervisor *supervisor, trilha_causes causes, trilha_buffer *out);

#endif
