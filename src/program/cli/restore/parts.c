/* cli/restore/parts: finds and opens the log and the outboxes of a database. */
#include "cli/restore/parts.h"

#include <stdio.h>
#include "cli/core/archive_settings.h"

#include "base/error.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/subject/subject.h"

/* clang-format off */
#define SAY_UNCHANGED   "nothing was changed", "nada mudou"
#define SAY_BY_OWNER    "if the log and the outboxes have different owners, each owner runs this step with --log-only or --schema", \
                        "se o log e os outboxes têm donos diferentes, cada dono executa este passo com --log-only ou --schema"
/* clang-format on */

typedef struct found_parts {
  bool log;
  size_t outboxes;
  trilha_buffer schemas; /* each with its terminator; "": no prefix */
} found_parts;

static trilha_status keep_part(void *user, bool is_log, const char *schema) {
  found_parts *found = user;
  if (is_log) {
    found->log = true;
    return TRILHA_OK;
  }
  found->outboxes++;
  if (schema != NULL) trilha_buffer_add_string(&found->schemas, schema);
  trilha_buffer_append(&found->schemas, "", 1);
  return TRILHA_OK;
}

static trilha_status open_part(trilha_cli *cli, const trilha_cli_args *args, bool is_log, trilha_cli_part *part,
                               trilha_error *error) {
  trilha_outbox_options where = trilha_cli_outbox_options(cli, args);
  cli->of_outbox = !is_log;
  if (is_log) {
    trilha_status status = trilha_cli_open_restored_log(cli, &part->log, error);
    if (status == TRILHA_OK) trilha_cli_archive_offer(cli, part->log);
    return status == TRILHA_OK ? trilha_restore_of_log(part->log, &part->restore, error) : status;
  }
  where.schema = part->schema;
  trilha_status status = trilha_outbox_open(&where, &part->outbox, error);
  return status == TRILHA_OK ? trilha_restore_of_outbox(part->outbox, &part->restore, error) : status;
}

typedef struct job {
  trilha_cli *cli;
  const trilha_cli_args *args;
  trilha_cli_part_work work;
  void *user;
  bool stops_at_failure, others_left_out;
  bool denied; /* a part refused this role */
  int exit_status;
} job;

static void run_part(job *j, bool is_log, const char *schema) {
  if (j->stops_at_failure && j->exit_status != TRILHA_EXIT_OK) return;
  char name[80];
  trilha_error error = {0};
  trilha_cli_part part = {.name = is_log ? "log" : name, .schema = schema, .others_left_out = j->others_left_out};
  (void)snprintf(name, sizeof name, "outbox%s%s", schema == NULL ? "" : " ", schema == NULL ? "" : schema);
  trilha_status status = open_part(j->cli, j->args, is_log, &part, &error);
  if (status == TRILHA_OK) status = j->work(j->cli, &part, j->user, &error);
  trilha_restore_free(part.restore);
  trilha_outbox_close(part.outbox);
  trilha_close(part.log);
  if (status == TRILHA_OK) return;
  j->denied |= status == TRILHA_DENIED;
  trilha_error_while(&error, "working on the %s", part.name);
  int exit_status = trilha_cli_fail(j->cli, &error);
  if (j->exit_status == TRILHA_EXIT_OK) j->exit_status = exit_status;
}

static trilha_status run_parts(job *j, found_parts *found, trilha_error *error) {
  const trilha_outbox_options where = trilha_cli_outbox_options(j->cli, j->args);
  trilha_status status = trilha_restore_parts(where.url, keep_part, found, error);
  if (status == TRILHA_OK) status = trilha_buffer_check(&found->schemas, error);
  if (status != TRILHA_OK) return status;
  if (where.schema != NULL || trilha_cli_has(j->args, "log-only")) {
    j->others_left_out = found->outboxes + found->log > 1;
    run_part(j, where.schema == NULL, where.schema);
    return TRILHA_OK;
  }
  if (!found->log && found->outboxes == 0)
    return trilha_error_set(error, TRILHA_NOT_FOUND, "RESTORE_NOTHING_FOUND",
                            "this database holds neither a log nor an outbox: check --store");
  if (found->log) run_part(j, true, NULL);
  const char *schema = found->schemas.data;
  for (size_t i = 0; i < found->outboxes; i++, schema += strlen(schema) + 1)
    run_part(j, false, *schema == '\0' ? NULL : schema);
  return TRILHA_OK;
}

static int run_job(job *j) {
  found_parts found = {.log = false};
  trilha_error error = {0};
  trilha_buffer_init(&found.schemas, 0);
  trilha_status status = run_parts(j, &found, &error);
  trilha_buffer_done(&found.schemas);
  return status == TRILHA_OK ? j->exit_status : trilha_cli_fail(j->cli, &error);
}

int trilha_cli_each_part(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_part_work work, void *user) {
  return run_job(&(job){cli, args, work, user, .stops_at_failure = false});
}

int trilha_cli_each_part_until_failure(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_part_work work,
                                       void *user) {
  return run_job(&(job){cli, args, work, user, .stops_at_failure = true});
}

int trilha_cli_check_parts(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_part_work check, void *user) {
  job j = {cli, args, check, user, .stops_at_failure = false};
  const int exit_status = run_job(&j);
  if (exit_status != TRILHA_EXIT_OK) trilha_cli_hint(cli, SAY_UNCHANGED);
  if (j.denied) trilha_cli_hint(cli, SAY_BY_OWNER);
  return exit_status;
}
