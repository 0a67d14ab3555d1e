/* bus: publishing, the nine steps of specification 000, section 3.3, in their order. Room: bus. Corridor header.
 *
 * Thread-safe. Steps: 1 the payload is a JSON object that a store can keep; 2 defaults; 3 formats; 4 type and version;
 * 5 payload against its schema; 6 redaction; 7 append; 8 delivery; 9 the answer. A failure at one step leaves no trace
 * of the later ones.
 */
#ifndef TRILHA_BUS_BUS_H
#define TRILHA_BUS_BUS_H

#include "deadletter/deadletter.h"
#include "eventlog/eventlog.h"
#include "redaction/redaction.h"
#include "registry/registry.h"
#include "seal/seal.h"
#include "telemetry/telemetry.h"

/* Limits (docs/reference/limits.md; rulings R2 and R8). Characters are code points. */
#define TRILHA_PAYLOAD_BYTES_MAX    ((size_t)1048576)
#define TRILHA_PAYLOAD_DEPTH_MAX    255
#define TRILHA_TIPO_CHARS_MAX       255
#define TRILHA_ORIGEM_CHARS_MAX     100
#define TRILHA_VERSAO_CHARS_MAX     20
#define TRILHA_SIDE_CHARS_MAX       255 /* tenant, company, aggregate type and key */
#define TRILHA_TRACESTATE_CHARS_MAX 512 /* W3C Trace Context, section 3.3.1.5 */

typedef struct trilha_bus trilha_bus;

/* Borrows everything for its life; keyring and telemetry may be NULL. */
trilha_status trilha_bus_new(trilha_eventlog *log, trilha_registry *registry, const trilha_keyring *keyring,
                             trilha_deadletter *deadletter, trilha_telemetry *telemetry,
                             const trilha_diagnostics *diagnostics, trilha_bus **ret_bus,
                             trilha_error *err) TRILHA_MUST_USE;
void trilha_bus_free(trilha_bus *bus);
/* Call it once, before the bus is used. Without a sealer, types with sealed fields are refused. */
void trilha_bus_set_sealer(trilha_bus *bus, trilha_sealer *sealer);
trilha_sealer *trilha_bus_sealer(const trilha_bus *bus);

/* As trilha_publish_many() in trilha/trilha.h. */
trilha_status trilha_bus_publish(trilha_bus *bus, const trilha_publication *publications, size_t count,
                                 trilha_publish_result *ret_results, trilha_error *err) TRILHA_MUST_USE;
typedef struct trilha_bus_enqueued {
  int64_t at_us;     /* the status of the message's version is checked as of then; 0: as of now */
  int64_t outbox_id; /* 0: unknown */
} trilha_bus_enqueued;
/* For messages of an outbox. The three arrays have `count` items. */
trilha_status trilha_bus_publish_enqueued(trilha_bus *bus, const trilha_publication *publications,
                                          const trilha_bus_enqueued *enqueued, size_t count,
                                          trilha_publish_result *ret_results, trilha_error *err) TRILHA_MUST_USE;
/* Whether a publish found its id stored with other content. Where `content` is UNKNOWN, as without a keyring, this
 * compares what would have been stored with what is. */
bool trilha_bus_dropped_content(const trilha_publish_result *result);
/* As trilha_publish_check(). */
trilha_status trilha_bus_check(trilha_bus *bus, const trilha_publication *publication,
                               trilha_publish_result *ret_result, trilha_error *err) TRILHA_MUST_USE;
void trilha_bus_result_done(trilha_publish_result *result);

#endif
