/* cli/outbox/worker: `trilha worker run`: a relay whose transport is the event log, standard output, a webhook or a
 * program.
 */
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "cli/core/messages.h"
#include "cli/core/stop.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/relays.h"
#include "cli/serve/serve_internal.h"
#include "sources/source_check.h"
#include "transport/exec/exec.h"

enum { SECONDS_MAX = 86400, COUNT_MAX = 1000000 };

typedef struct worker {
  trilha_cli *cli;
  trilha_exec_transport exec;
  pthread_mutex_t lines; /* standard output: one message at a time, whichever source it is of */
  trilha_cli_relays relays;
} worker;

/* --- transports: each returns as trilha_send says
 * ------------------------------------------------------------------------ */

static bool put_line(worker *w, trilha_text json) {
  pthread_mutex_lock(&w->lines);
  trilha_cli_put(&w->cli->out, json);
  trilha_cli_puts(&w->cli->out, "\n");
  bool written = trilha_cli_flush(&w->cli->out);
  pthread_mutex_unlock(&w->lines);
  return written;
}

static trilha_status send_to_stdout(void *user, const trilha_envelope *envelope, trilha_error *error) {
  worker *w = user;
  char *json = NULL;
  size_t size = 0;
  trilha_status status = trilha_envelope_to_json(envelope, &json, &size, error);
  if (status != TRILHA_OK) return status;
  bool written = put_line(w, (trilha_text){json, size});
  trilha_free(json);
  if (written) return TRILHA_OK;
  trilha_cli_relays_stop(&w->relays); /* nobody reads any more: the message stays for the next worker */
  return trilha_error_set_errno(error, TRILHA_UNAVAILABLE, "OUTPUT_FAILED", w->cli->out.os_errno,
                                "standard output cannot be written");
}

/* --- options
 * ---------------------------------------------------------------------------------------------------------------- */

static int take_number(trilha_cli *cli, const trilha_cli_args *args, const char *name, int max, unsigned scale,
                       unsigned *value) {
  if (!trilha_cli_has(args, name)) return TRILHA_EXIT_OK;
  int64_t given = trilha_cli_number(args, name, 0);
  if (given > max) return trilha_cli_usage(cli, SAY_NUMBER_TOO_LARGE, name, max);
  *value = (unsigned)given * scale;
  return TRILHA_EXIT_OK;
}

/* What the command line says goes before what the source says. */
static int take_windows(trilha_cli *cli, const trilha_cli_args *args, trilha_relay_options *o) {
  const struct {
    const char *name;
    int max;
    unsigned scale;
    unsigned *value;
  } numbers[] = {
      {"timeout", SECONDS_MAX, 1000, &o->timeout_ms},     {"lease", SECONDS_MAX, 1000, &o->lease_ms},
      {"backoff", SECONDS_MAX, 1000, &o->backoff_max_ms}, {"attempts", COUNT_MAX, 1, &o->attempts_max},
      {"quota", COUNT_MAX, 1, &o->tenant_quota},          {"weight", TRILHA_RELAY_WORKERS_MAX, 1, &o->workers}};
  int status = TRILHA_EXIT_OK;
  for (size_t i = 0; status == TRILHA_EXIT_OK && i < sizeof numbers / sizeof numbers[0]; i++)
    status = take_number(cli, args, numbers[i].name, numbers[i].max, numbers[i].scale, numbers[i].value);
  return status;
}

/* --- running
 * ------------------------------------------------------------------------------------------------------------------ */

static int add_relay(worker *w, const trilha_cli_args *args, const trilha_transport *transport,
                     const trilha_config_source *source) {
  trilha_relay_options o = {.outbox = trilha_cli_outbox_options(w->cli, args),
                            .transports = transport,
                            .transport_count = 1,
                            .once = trilha_cli_has(args, "once"),
                            .credential = trilha_cli_value(args, "service")};
  trilha_error error = {0};
  trilha_status status = TRILHA_OK;
  if (source != NULL) {
    o.outbox.url = source->store.data;
    o.outbox.schema = source->schema.data;
    trilha_source_relay(source, &o);
    status = trilha_source_check_retention(source, &error);
    if (status != TRILHA_OK) trilha_error_while(&error, "reading the source %s", source->name.data);
  }
  if (status != TRILHA_OK) return trilha_cli_fail(w->cli, &error);
  int taken = take_windows(w->cli, args, &o);
  if (taken != TRILHA_EXIT_OK) return taken;
  status = trilha_cli_relays_add(&w->relays, &o, source == NULL ? NULL : source->name.data, &error);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(w->cli, &error);
}

/* The command line's outbox, or each of the sources that has the destination. */
static int add_relays(worker *w, const trilha_cli_args *args, const trilha_transport *transport,
                      const trilha_cli_sources *sources) {
  int status = sources->count == 0 ? add_relay(w, args, transport, NULL) : TRILHA_EXIT_OK;
  for (size_t i = 0; status == TRILHA_EXIT_OK && i < sources->count; i++)
    if (trilha_cli_source_serves(sources->list[i], transport->destination))
      status = add_relay(w, args, transport, sources->list[i]);
  if (status == TRILHA_EXIT_OK && w->relays.count == 0)
    return trilha_cli_usage(w->cli, SAY_NO_SOURCE_SERVES, transport->destination.data);
  return status;
}

static int run_relays(worker *w) {
  trilha_cli_stop stop = {.signals = -1, .wake = -1};
  trilha_relay_counts counts = {0};
  trilha_error error = {0};
  trilha_status status = trilha_cli_stop_watch(&stop, trilha_cli_relays_stop, &w->relays, &error);
  if (status == TRILHA_OK) status = trilha_cli_relays_run(&w->relays, &error);
  trilha_cli_stop_done(&stop);
  trilha_cli_relays_count(&w->relays, &counts);
  if (status != TRILHA_OK) return trilha_cli_fail(w->cli, &error);
  trilha_cli_say(w->cli, SAY_WORKER_DONE, (long long)counts.sent, (long long)counts.failed, (long long)counts.dead);
  if (counts.failed > 0 || counts.dead > 0)
    trilha_cli_hint(w->cli, SAY_WORKER_WHY);
  else if (counts.sent == 0)
    trilha_cli_hint(w->cli, SAY_WORKER_IDLE);
  if (w->cli->out.os_errno != EPIPE) return TRILHA_EXIT_OK; /* other failures of the output are told for every verb */
  /* The reader of a listing may have seen enough; this one is a destination, and a message did not reach it. */
  trilha_cli_say(w->cli, SAY_OUTPUT_FAILED, strerror(EPIPE));
  return TRILHA_EXIT_FAILED;
}

/* The program's words with the NULL that ends them; the caller frees the array. */
static char **words_of(const trilha_cli_args *args) {
  char **argv = calloc(args->command_count + 1, sizeof *argv);
  for (size_t i = 0; argv != NULL && i < args->command_count; i++) argv[i] = args->command[i];
  return argv;
}

/* Of registered sources the log is the configuration's own store. */
static int open_log(trilha_cli *cli, const trilha_cli_args *args, const trilha_cli_sources *sources,
                    trilha **ret_handle) {
  const char *producer = cli->store_url, *log = trilha_cli_value(args, "log");
  if (log == NULL && sources->config != NULL) log = trilha_config_text(sources->config, TRILHA_SETTING_STORE).data;
  if (log != NULL) cli->store_url = log;
  int status = trilha_cli_open(cli, ret_handle);
  cli->store_url = producer;
  return status;
}

/* What the transport needs: each may be there or not. */
typedef struct way {
  trilha *handle;
  trilha_webhook *webhook;
  trilha_transport transport;
} way;

static int open_stdout(worker *w, const trilha_cli_args *args, const trilha_cli_sources *sources, way *out) {
  out->transport.send = send_to_stdout;
  out->transport.user = w;
  out->transport.at_once = 1;
  out->transport.guarantee = TRILHA_GUARANTEE_BEST_EFFORT;
  out->transport.because = "who reads the lines is not asked whether it kept them";
  return TRILHA_EXIT_OK;
}

static int open_exec(worker *w, const trilha_cli_args *args, const trilha_cli_sources *sources, way *out) {
  w->exec = (trilha_exec_transport){words_of(args), w->cli->err.fd, trilha_cli_escape};
  out->transport.send = trilha_exec_transport_send;
  out->transport.user = &w->exec;
  out->transport.guarantee = TRILHA_GUARANTEE_DURABLE;
  return w->exec.argv == NULL ? trilha_cli_usage(w->cli, SAY_NO_MEMORY) : TRILHA_EXIT_OK;
}

static int open_bus(worker *w, const trilha_cli_args *args, const trilha_cli_sources *sources, way *out) {
  int status = open_log(w->cli, args, sources, &out->handle);
  out->transport.send = trilha_send_to_bus;
  out->transport.user = out->handle;
  out->transport.guarantee = TRILHA_GUARANTEE_DURABLE;
  return status;
}

static int open_webhook(worker *w, const trilha_cli_args *args, const trilha_cli_sources *sources, way *out) {
  int status = trilha_cli_webhook_open(w->cli, args, &out->webhook);
  if (status == TRILHA_EXIT_OK) out->transport = trilha_webhook_transport(out->webhook, out->transport.destination);
  return status;
}

/* Each transport with the option that selects it. */
static const struct {
  const char *option;
  int (*open)(worker *w, const trilha_cli_args *args, const trilha_cli_sources *sources, way *out);
} transports[] = {{"bus", open_bus}, {"stdout", open_stdout}, {"exec", open_exec}, {"webhook", open_webhook}};

static int pick_transport(trilha_cli *cli, const trilha_cli_args *args, size_t *ret_index) {
  int ways = 0;
  for (size_t i = 0; i < sizeof transports / sizeof transports[0]; i++) {
    if (!trilha_cli_has(args, transports[i].option)) continue;
    ways++;
    *ret_index = i;
  }
  if (trilha_cli_text(args, "destination").size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "destination");
  return ways == 1 ? TRILHA_EXIT_OK : trilha_cli_usage(cli, SAY_WORKER_TRANSPORT);
}

int trilha_cli_run_worker(trilha_cli *cli, const trilha_cli_args *args) {
  worker w = {.cli = cli, .lines = PTHREAD_MUTEX_INITIALIZER};
  trilha_cli_sources sources = {.count = 0};
  way out = {.transport.destination = trilha_cli_text(args, "destination")};
  size_t picked = 0;
  int status = pick_transport(cli, args, &picked);
  if (status == TRILHA_EXIT_OK) status = trilha_cli_sources_take(cli, args, &sources);
  trilha_cli_stop_hold();
  if (status == TRILHA_EXIT_OK) status = transports[picked].open(&w, args, &sources, &out);
  if (status == TRILHA_EXIT_OK) status = add_relays(&w, args, &out.transport, &sources);
  trilha_cli_come_to_rest();
  if (status == TRILHA_EXIT_OK) status = run_relays(&w);
  trilha_cli_relays_done(&w.relays);
  trilha_webhook_free(out.webhook);
  trilha_close(out.handle);
  trilha_cli_sources_done(&sources);
  free(w.exec.argv);
  return status;
}
