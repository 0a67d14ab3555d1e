/* consumer/lease_name: who holds a lease, as its stored `grupo` encodes it.
 *
 *     GROUP                                      a consumer of the log; it excludes others with one of its types
 *     live HOLDER                                the plain subscriptions of a process
 *     live kafka:GROUP_MARK:TYPES_MARK HOLDER    a member of a Kafka group
 *
 * The stores' SQL reads these forms too, and stored leases have them, so they must never change. */
#ifndef TRILHA_CONSUMER_LEASE_NAME_H
#define TRILHA_CONSUMER_LEASE_NAME_H

#include "base/text.h"

typedef enum trilha_lease_kind {
  TRILHA_LEASE_OF_CURSORS,
  TRILHA_LEASE_OF_SUBSCRIPTIONS,
  TRILHA_LEASE_OF_MEMBER
} trilha_lease_kind;

typedef struct trilha_lease_mark {
  char hex[9];
} trilha_lease_mark;

typedef struct trilha_lease_name {
  trilha_lease_kind kind;
  trilha_lease_mark group, types; /* of a member */
} trilha_lease_name;

/* A hash of a set of names. */
trilha_lease_mark trilha_lease_mark_of(const trilha_text *names, size_t count);
static inline bool trilha_lease_mark_equal(trilha_lease_mark a, trilha_lease_mark b) {
  return strcmp(a.hex, b.hex) == 0;
}

trilha_lease_name trilha_lease_name_parse(trilha_text grupo);
void trilha_lease_name_format_member(const trilha_lease_name *member, const char *holder, char *out, size_t size);

#endif
