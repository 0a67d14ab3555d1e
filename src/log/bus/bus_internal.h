/* bus: the inside of the room. Room: bus. */
#ifndef TRILHA_BUS_INTERNAL_H
#define TRILHA_BUS_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "bus/deferred.h"
#include "deadletter/deadletter.h"

enum { TRILHA_WORKBENCHES_KEPT = 64 }; /* idle ones; more are freed when they come back */

/* What one publishing thread works with: reused between events, never shared at the same time. */
typedef struct trilha_workbench {
  struct trilha_workbench *next;
  trilha_json_reader *reader;
  trilha_schema_scratch *scratch;
  trilha_buffer text;
  trilha_seal_scratch seal;
} trilha_workbench;

typedef struct trilha_live trilha_live; /* live.h */

/* The trace context that an event carries, read once for all that is told of it. */
typedef struct trilha_origin {
  bool known;
  trilha_trace trace;
} trilha_origin;

struct trilha_bus {
  trilha_eventlog *log;
  trilha_deadletter *deadletter;
  trilha_live *live;
  trilha_registry *registry;
  const trilha_keyring *keyring;
  trilha_sealer *sealer;
  trilha_telemetry *telemetry; /* NULL: nothing is measured */
  trilha_diagnostics diagnostics;
  const trilha_deferred_subscribers *deferred; /* NULL: none */
  void *deferred_user;

  pthread_mutex_t mutex; /* guards the idle workbenches, the time limits and the reasons of retries */
  struct trilha_kept_reason *reasons;
  trilha_workbench *idle;
  size_t idle_count;
  struct trilha_limit *limits;
  unsigned default_timeout_ms;
  atomic_bool has_limits; /* a limit was set at some time */
};

/* Whether another module keeps the colony's subscriptions. An absent type: to any type. */
static inline bool trilha_bus_defers(const trilha_bus *bus, trilha_text tipo, trilha_text colonia) {
  return bus->deferred != NULL && bus->deferred->listens(bus->deferred_user, tipo, colonia);
}

/* What a result's `memory` points to: everything that the caller reads through the result. */
typedef struct trilha_result_memory {
  trilha_arena arena;
  trilha_event event;
  bool rows_differ; /* the digests of a duplicate could not be compared, and its row is not the stored one */
} trilha_result_memory;

/* One publication on its way through the steps. */
typedef struct trilha_preparation {
  const trilha_publication *publication;
  int64_t enqueued_at_us; /* of a message of an outbox; else 0 */
  int64_t recorded_at_us; /* of an imported event: when its outbox or broker took it; else 0 */
  int64_t began_ns;
  trilha_publish_result *result; /* its memory's arena holds what outlives the workbench */
  trilha_append_item *item;      /* the row to append */
  /* step 2 and 3 */
  trilha_text versao;
  const trilha_registry_type *type; /* acquired, or NULL */
  bool registered;                  /* the type was found: its name may be repeated */
  trilha_span span;                 /* event.publish */
  trilha_origin origin;             /* of the row: that span, or what was given */
  trilha_sealing *sealing;          /* NULL: its type has no sealed fields or salted hashes */
  bool lossless;                    /* the stored payload and the sealed values are the whole payload */
  bool erased_form;                 /* the payload is one: see erased.h */
  bool dry_run;                     /* no subject key may be created */
} trilha_preparation;

trilha_workbench *trilha_workbench_take(trilha_bus *bus, trilha_error *err);
void trilha_workbench_give(trilha_bus *bus, trilha_workbench *bench);
void trilha_workbenches_free(trilha_bus *bus);

/* Steps 1 to 6 for one publication. On OK the item's row is ready. */
trilha_status trilha_prepare(trilha_bus *bus, trilha_workbench *bench, trilha_preparation *p, trilha_error *err);

/* erased.c. If the payload is an authentic erased form, completes the row from it and sets p->erased_form. */
trilha_status trilha_prepare_erased(const trilha_bus *bus, trilha_preparation *p, const trilha_json_value *root,
                                    trilha_error *err);

/* sealed.c. Sets p->sealing unless it is set. */
trilha_status trilha_begin_sealing(const trilha_bus *bus, trilha_workbench *bench, trilha_preparation *p,
                                   trilha_error *err);
/* Makes the subjects' keys durable and completes the rows. An item that fails gets its status and error. */
void trilha_seal_prepared(trilha_preparation *waiting, size_t count);
/* trilha_seal_prepared(), then trilha_eventlog_append() for the items that did not fail. */
int64_t trilha_append_sealed(trilha_bus *bus, trilha_preparation *waiting, trilha_append_item *items, size_t count);

/* Step 3: formats and lengths; fills the row's columns except payload and digest. */
trilha_status trilha_prepare_columns(const trilha_publication *publication, trilha_text versao, trilha_event_row *row,
                                     trilha_error *err);

/* The digest of ruling R21 under the newest key (kid absent) or a given one, in `arena`; an absent text when there is
 * no such key. */
trilha_status trilha_digest(const trilha_bus *bus, const trilha_publication *publication, const trilha_event_row *row,
                            const trilha_json_value *payload, trilha_text kid, trilha_arena *arena,
                            trilha_text *ret_digest, trilha_error *err);
/* Whether what was sent equals the stored row. */
trilha_content trilha_compare_content(trilha_bus *bus, const trilha_preparation *p);
/* The same without digests. It cannot see a difference in a field that is not stored. */
bool trilha_rows_differ(const trilha_preparation *p);

#endif
