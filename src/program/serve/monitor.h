/* serve/monitor: repeats the doctor's quick checks, so that the overview, /statusz, the metrics and the alerts answer
 * from memory. The log is checked here, and each outbox by the thread that holds its connection. Private header. */
#ifndef TRILHA_SERVE_MONITOR_H
#define TRILHA_SERVE_MONITOR_H

#include "base/periodic.h"
#include "doctor/instances.h"
#include "serve/serve.h"
#include "sources/declaration.h"

enum {
  TRILHA_MONITOR_INTERVAL_MS = 5000, /* between two rounds of checks; longer if they are slow */
  TRILHA_MONITOR_INTERVAL_MS_MAX = 30000,
  TRILHA_MONITOR_DATABASE_MS = 30000 /* between two checks of a server, which need a new connection */
};

typedef struct trilha_monitor trilha_monitor;

trilha_status trilha_monitor_new(trilha_serve *serve, trilha_monitor **ret_monitor, trilha_error *err) TRILHA_MUST_USE;
/* Call it when the server has its sample and its outboxes. */
trilha_status trilha_monitor_start(trilha_monitor *monitor, trilha_error *err) TRILHA_MUST_USE;
void trilha_monitor_free(trilha_monitor *monitor);

/* The rest is thread-safe. */

/* This instance and the others. *ret_instances is the caller's, also on failure. */
trilha_status trilha_monitor_instances(trilha_monitor *monitor, trilha_instances **ret_instances,
                                       trilha_error *err) TRILHA_MUST_USE;

/* What one round of checks uses. Its visitor is trilha_picture_add(): set options->user. */
typedef struct trilha_round {
  trilha_config *config;
  trilha_declaration declaration;
  trilha_instances *instances;
  trilha_doctor_options *options;
  int64_t began_ns;
} trilha_round;
/* Call _done() afterwards, also on failure. */
trilha_status trilha_round_init(trilha_round *round, trilha_monitor *monitor, trilha_error *err) TRILHA_MUST_USE;
void trilha_round_done(trilha_round *round);
/* Whether a server that was last checked at `checked_ns` (0: never) is due. Sooner while an overview is open. */
bool trilha_monitor_database_due(trilha_monitor *monitor, int64_t checked_ns);

/* The pause of a checking thread after work that took this long. */
trilha_interval trilha_monitor_interval(int64_t took_ns);

/* Notes that something may have changed. With `at_once` the next round starts now, and otherwise when it is awaited. */
void trilha_monitor_outdate(trilha_monitor *monitor, bool at_once);
/* Waits, for two seconds at most, for rounds that began after the last change. */
void trilha_monitor_await(trilha_monitor *monitor);

/* These add to `picture`. */
void trilha_monitor_log_picture(trilha_monitor *monitor, trilha_picture *picture);
void trilha_monitor_picture(trilha_monitor *monitor, trilha_picture *picture);

/* health.c. The member "health" of /statusz, and the metrics. */
void trilha_health_write_status(trilha_monitor *monitor, trilha_buffer *out);
void trilha_health_write_metrics(trilha_monitor *monitor, trilha_buffer *out);

#endif
