/* cli/transport: the transports that an entry of `destinations` can choose.
 *
 * To add one, describe its object in docs/trilha.schema.json, define a trilha_transport_kind in a file of its own and
 * list it in kinds.c. */
#ifndef TRILHA_CLI_SERVICE_TRANSPORT_H
#define TRILHA_CLI_SERVICE_TRANSPORT_H

#include "cli/service/part.h"
#include "trilha/transport.h"

typedef struct trilha_transport_kind {
  const char *name; /* its key in the destination's entry */
  /* Fills `transport`, whose destination is already set. As a part's `open`, it must not connect. */
  trilha_status (*open)(const trilha_part *part, const trilha_config_node *settings, trilha_transport *transport,
                        void **ret_state, trilha_error *error);
  /* Optional. Connects on the part's thread before the first send, and may complete `transport`. */
  trilha_status (*connect)(trilha_part *part, trilha_transport *transport, void **state, trilha_error *error);
  /* Called whenever the state is not NULL, after the relay has ended. */
  void (*close)(void *take_state);
} trilha_transport_kind;

/* NULL: there is none of this name. */
const trilha_transport_kind *trilha_transport_kind_find(const char *name);

/* Whether this process can use a `webhook` object. Reads its files, and does not connect. */
trilha_status trilha_transport_check_webhook(const trilha_config_node *node, trilha_error *error) TRILHA_MUST_USE;

#endif
