/* cli/service/worker_part: the relay from one source to one destination. */
#include <stdatomic.h>
#include <stdlib.h>

#include "base/error.h"
#include "cli/outbox/destination.h"
#include "cli/restore/notice.h"
#include "cli/service/transport.h"
#include "sources/source_check.h"

typedef struct worker {
  const trilha_transport_kind *kind;
  void *transport_state;
  trilha_transport transport;
  _Atomic(trilha_relay *) relay; /* NULL until the transport is connected */
} worker;

static trilha_status plan_workers(trilha_plan *plan, const trilha_config *config, trilha_error *error) {
  size_t source_count = 0, count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(config, &source_count);
  const trilha_config_destination *all = trilha_config_destinations(config, &count);
  trilha_status status = TRILHA_OK;
  for (size_t s = 0; s < source_count; s++)
    for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
      const trilha_part_spec spec = {.name = sources[s].name.data,
                                     .detail = all[i].name,
                                     .settings = all[i].node,
                                     .source = &sources[s],
                                     .item = &all[i]};
      if (trilha_config_destination_serves(&all[i], &sources[s])) status = trilha_plan_add(plan, &spec, error);
    }
  return status;
}

static trilha_status open_worker(trilha_part *part, trilha_error *error) {
  const trilha_config_destination *destination = part->spec.item;
  worker *w = part->state = calloc(1, sizeof *w);
  if (w == NULL) return trilha_error_no_memory(error);
  w->transport.destination = trilha_text_of(destination->name);
  w->kind = trilha_transport_kind_find(destination->transport->name);
  if (w->kind == NULL)
    return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID", "this build has no transport %s",
                            destination->transport->name);
  trilha_status status = trilha_source_check_delivery(part->spec.source, error);
  if (status == TRILHA_OK) status = trilha_source_check_retention(part->spec.source, error);
  if (status != TRILHA_OK) return status;
  return w->kind->open(part, destination->transport, &w->transport, &w->transport_state, error);
}

static trilha_status run_worker(trilha_part *part, trilha_error *error) {
  const trilha_config_destination *destination = part->spec.item;
  worker *w = part->state;
  trilha_relay *relay = NULL;
  trilha_relay_options options = {.outbox = trilha_part_outbox(part),
                                  .transports = &w->transport,
                                  .transport_count = 1,
                                  .credential = destination->credential};
  trilha_source_relay(part->spec.source, &options);
  trilha_status status = trilha_cli_check_destination(&options.outbox, w->transport.destination, error);
  if (status == TRILHA_OK && w->kind->connect != NULL)
    status = w->kind->connect(part, &w->transport, &w->transport_state, error);
  if (status == TRILHA_OK) status = trilha_relay_new(&options, &relay, error);
  if (status != TRILHA_OK) return status;
  atomic_store(&w->relay, relay);
  if (trilha_part_stopping(part)) return TRILHA_OK; /* stop_worker() may have found no relay */
  trilha_cli_log_restore(&options.outbox, part->spec.source->name.data);
  return trilha_relay_run(relay, error);
}

static void stop_worker(trilha_part *part) {
  worker *w = part->state;
  trilha_relay_stop(atomic_load(&w->relay));
}

static void close_worker(trilha_part *part) {
  worker *w = part->state;
  trilha_relay_free(atomic_load(&w->relay));
  if (w->transport_state != NULL) w->kind->close(w->transport_state);
  free(w);
}

const trilha_part_kind trilha_part_kind_worker = {"worker",   plan_workers, open_worker,
                                                  run_worker, stop_worker,  close_worker};
