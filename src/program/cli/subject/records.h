/* cli/records: the outboxes that `trilha subject` works on, and what it could not reach. Private header. */
#ifndef TRILHA_CLI_SUBJECT_RECORDS_H
#define TRILHA_CLI_SUBJECT_RECORDS_H

#include "cli/core/cli_internal.h"
#include "sources/subject_sources.h"
#include "trilha/restore.h"

typedef struct trilha_cli_subject_scope {
  trilha_config *config;
  trilha_subject_sources sources;
  bool lacks_sources; /* the section is invalid, which was reported */
} trilha_cli_subject_scope;

/* Reads the section `sources` of the configuration, if there is one. */
void trilha_cli_subject_sources(trilha_cli *cli, trilha_subject_record_visit visit, void *user,
                                trilha_cli_subject_scope *ret);
/* Returns `status`, or SUBJECT_INCOMPLETE instead of OK if the section could not be read. */
trilha_status trilha_cli_subject_finish(const trilha_cli_subject_scope *scope, trilha_status status,
                                        trilha_error *error);
void trilha_cli_subject_scope_done(trilha_cli_subject_scope *scope);
#define TRILHA_CLI_SUBJECT_SCOPE_SCOPED __attribute__((cleanup(trilha_cli_subject_scope_done))) trilha_cli_subject_scope

/* Prints a record about something that was not searched on standard error. False: it is another record. */
bool trilha_cli_subject_notice(trilha_cli *cli, const trilha_subject_record *record);

/* Applies the recorded erasures to the outboxes of the configuration and of the log's database. The flag is that of
 * trilha_subject_scope. */
trilha_status trilha_cli_subject_sweep(trilha_cli *cli, trilha *log, bool expects_all_outboxes, trilha_error *error);
/* The same for a restored outbox, or with NULL for a restored log. It fails only if that outbox has an erasure that
 * could not be applied, or if there is a log that must be upgraded before its erasures can be read. */
trilha_status trilha_cli_subject_sweep_restored(trilha_cli *cli, const trilha_subject_source *outbox,
                                                bool warn_without_log, trilha_error *error);
/* After a step of a log's restore: names the outboxes that lack an erasure, such as those of other databases. */
void trilha_cli_subject_report_pending(trilha_cli *cli);
/* Before an outbox is released without its log: applies the ledger if the log is in a restore too, has changed, or may
 * have gone back with the outbox's database. Fails if the log could not be finished for lack of that ledger. */
trilha_status trilha_cli_subject_require_ledger(trilha_cli *cli, const trilha_restore_options *finish,
                                                bool shares_database, trilha_error *error);

/* Opens the event log that records the erasures of the command's outbox. Close *ret_log also after an error. */
trilha_status trilha_cli_open_log_of_outbox(trilha_cli *cli, trilha **ret_log, trilha_error *error) TRILHA_MUST_USE;

#endif
