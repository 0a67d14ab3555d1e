/* cli/reporter: stores this instance's parts and last reload in the log's database, and takes the requests
 * that operators left there. It has a thread of its own. Private header. */
#ifndef TRILHA_CLI_SERVICE_REPORTER_H
#define TRILHA_CLI_SERVICE_REPORTER_H

#include "base/hash.h"
#include "cli/service/supervisor.h"
#include "serve/serve.h"

enum {
  TRILHA_REPORT_MS = 5000,        /* between two reports of an instance in which nothing changes */
  TRILHA_REPORT_WAITING_MS = 1000 /* while it waits for an operator, whose request it takes with a report */
};

typedef struct trilha_reporter trilha_reporter;

/* A configuration file's content. Take it before the file is loaded, so that a change in between shows. */
typedef struct trilha_file_digest {
  bool known; /* false: there is no regular file to read */
  unsigned char bytes[TRILHA_SHA256_SIZE];
} trilha_file_digest;
trilha_file_digest trilha_file_digest_of(const char *path);

/* `path` may be NULL. It, the supervisor and the sink outlive the reporter. */
trilha_status trilha_reporter_new(trilha_supervisor *supervisor, const char *path, trilha_file_digest loaded,
                                  const trilha_diagnostics *diagnostics, trilha_reporter **ret_reporter,
                                  trilha_error *error) TRILHA_MUST_USE;
/* Starts the thread. The handle and the server stay until trilha_reporter_stop(). */
trilha_status trilha_reporter_start(trilha_reporter *reporter, trilha *log, trilha_serve *server,
                                    trilha_error *error) TRILHA_MUST_USE;
/* Ends the thread and deletes the stored report. Both allow NULL. */
void trilha_reporter_stop(trilha_reporter *reporter);
void trilha_reporter_free(trilha_reporter *reporter);

/* The rest is thread-safe. */

const char *trilha_reporter_name(const trilha_reporter *reporter);
/* Writes the report, a JSON object. */
void trilha_reporter_write(trilha_reporter *reporter, trilha_buffer *out);
/* Whether the instance leaves out a part of its file. */
void trilha_reporter_set_partial(trilha_reporter *reporter, bool partial);
/* From now on, reports when a file that this configuration names, and that is readable now, goes away. */
void trilha_reporter_watch_files(trilha_reporter *reporter, const trilha_config *config);
void trilha_reporter_begin_reload(trilha_reporter *reporter);
/* `refusal` is NULL if the file of this digest was applied. */
void trilha_reporter_end_reload(trilha_reporter *reporter, trilha_file_digest digest, const trilha_error *refusal);
bool trilha_reporter_reload_refused(trilha_reporter *reporter);

#endif
