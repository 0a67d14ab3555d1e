/* archive: old events in Parquet files, behind an unchanged store. Module header.
 *
 * The archive is a prefix of the log, and never has the newest event. The calls have the contracts of
 * trilha/archive.h. */
#ifndef TRILHA_ARCHIVE_ARCHIVE_H
#define TRILHA_ARCHIVE_ARCHIVE_H

#include "store/operator.h"
#include "trilha/archive.h"

typedef struct trilha_archive trilha_archive;

/* Replaces the store's read operations and append with ones that cross the archive. Call it before the store is shared.
 * Closing the store frees the archive. */
trilha_status trilha_archive_attach(trilha_store *store, const trilha_archive_operations *port,
                                    const trilha_diagnostics *diagnostics, trilha_error *err) TRILHA_MUST_USE;
/* Of a store that trilha_archive_attach() was called for. */
trilha_archive *trilha_archive_of(const trilha_store *store);

trilha_status trilha_archive_set_options(trilha_archive *a, const trilha_archive_options *options,
                                         trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_list_parts(trilha_archive *a, const trilha_archive_job *job,
                                        trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_move(trilha_archive *a, const trilha_archive_job *job, const char *user,
                                  trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_check(trilha_archive *a, const trilha_archive_job *job, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_bring_back(trilha_archive *a, const trilha_archive_job *job, const char *user,
                                        trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_list_notices(trilha_archive *a, const trilha_archive_job *job,
                                          trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_describe_place(trilha_archive *a, trilha_archive_location *out,
                                            trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_adopt_place(trilha_archive *a, const trilha_archive_job *job, const char *user,
                                         trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_recover_events(trilha_archive *a, const trilha_archive_job *job, const char *user,
                                            trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_archive_log_status(trilha_archive *a, trilha_log_status *out, trilha_error *err) TRILHA_MUST_USE;

/* Runs a statement of queries/archive.sql. */
trilha_status trilha_archive_sql(trilha_archive *a, trilha_statement_call call, trilha_deadline deadline,
                                 trilha_error *err) TRILHA_MUST_USE;

#endif
