/* bus/sealed: connects a publication's redaction to the sealer, and encrypts a batch before it is appended. */
#include "base/error.h"
#include "bus/bus_internal.h"
#include "bus/live.h"

void trilha_bus_set_sealer(trilha_bus *bus, trilha_sealer *sealer) {
  bus->sealer = sealer;
}

trilha_sealer *trilha_bus_sealer(const trilha_bus *bus) {
  return bus->sealer;
}

trilha_status trilha_begin_sealing(const trilha_bus *bus, trilha_workbench *bench, trilha_preparation *p,
                                   trilha_error *err) {
  if (p->sealing != NULL) return TRILHA_OK;
  const trilha_sealing_setup setup = {.sealer = bus->sealer,
                                      .scratch = &bench->seal,
                                      .arena = &((trilha_result_memory *)p->result->memory)->arena,
                                      .tenant_id = p->item->row.tenant_id,
                                      .ttl_s = p->type->options.sealed_ttl_s,
                                      .enqueued_us = p->recorded_at_us != 0 ? p->recorded_at_us : p->enqueued_at_us,
                                      .dry_run = p->dry_run};
  return trilha_sealing_new(&setup, &p->sealing, err);
}

void trilha_seal_prepared(trilha_preparation *waiting, size_t count) {
  trilha_sealing *batch = NULL;
  trilha_error error = {0};
  for (size_t i = 0; i < count; i++)
    if (waiting[i].sealing != NULL) trilha_sealing_join(&batch, waiting[i].sealing);
  const trilha_status fetched = batch == NULL ? TRILHA_OK : trilha_sealing_fetch_keys(batch, &error);
  for (size_t i = 0; i < count; i++) {
    trilha_append_item *item = waiting[i].item;
    if (waiting[i].erased_form && item->owner != NULL) ((trilha_live_owner *)item->owner)->erased = true;
    if (waiting[i].sealing == NULL) continue;
    item->status = fetched != TRILHA_OK
                       ? trilha_error_copy(&item->error, &error)
                       : trilha_sealing_finish(waiting[i].sealing, waiting[i].lossless, &item->row, &item->error);
    if (item->owner != NULL) ((trilha_live_owner *)item->owner)->erased = trilha_sealing_erased(waiting[i].sealing);
  }
}

int64_t trilha_append_sealed(trilha_bus *bus, trilha_preparation *waiting, trilha_append_item *items, size_t count) {
  int64_t revision = -1;
  trilha_seal_prepared(waiting, count);
  for (size_t from = 0, to = 0; from < count; from = ++to) {
    while (to < count && items[to].status == TRILHA_OK) to++;
    const int64_t seen = to == from ? -1 : trilha_eventlog_append(bus->log, items + from, to - from);
    if (seen > revision) revision = seen;
  }
  return revision;
}
