/* cli/service/kinds: the lists of the kinds of parts and transports. */
#include "cli/service/plan.h"
#include "cli/service/transport.h"

/* clang-format off */
#define PARTS(X) \
  X(worker) \
  X(consumer) \
  X(kafka) \
  X(purge) \
  X(archive) \
  X(dlq) \
  X(partitions) \
  /* end */

#define TRANSPORTS(X) \
  X(webhook) \
  X(exec) \
  X(log) \
  X(stdout) \
  X(kafka) \
  /* end */
/* clang-format on */

#define DECLARE_PART(name)      extern const trilha_part_kind trilha_part_kind_##name;
#define DECLARE_TRANSPORT(name) extern const trilha_transport_kind trilha_transport_kind_##name;
#define LIST_PART(name)         &trilha_part_kind_##name,
#define LIST_TRANSPORT(name)    &trilha_transport_kind_##name,

PARTS(DECLARE_PART)
TRANSPORTS(DECLARE_TRANSPORT)

const trilha_part_kind *const trilha_part_kinds[] = {&trilha_part_kind_setup, PARTS(LIST_PART) NULL};

const trilha_transport_kind *trilha_transport_kind_find(const char *name) {
  static const trilha_transport_kind *const kinds[] = {TRANSPORTS(LIST_TRANSPORT) NULL};
  for (size_t i = 0; kinds[i] != NULL; i++)
    if (strcmp(kinds[i]->name, name) == 0) return kinds[i];
  return NULL;
}
