/* consumer/lease_name: parses and formats the stored name of a lease. */
#include "consumer/lease_name.h"

#include <stdio.h>

#include "base/hash.h"

static const char live_prefix[] = "live ", member_prefix[] = "live kafka:";
enum { MARK = 8, GROUP_AT = sizeof member_prefix - 1, TYPES_AT = GROUP_AT + MARK + 1, SPACE_AT = TYPES_AT + MARK };

trilha_lease_mark trilha_lease_mark_of(const trilha_text *names, size_t count) {
  unsigned char sum[MARK / 2] = {0}, digest[TRILHA_SHA256_SIZE];
  trilha_lease_mark mark;
  for (size_t i = 0; i < count; i++) {
    trilha_sha256(names[i], digest);
    for (size_t k = 0; k < sizeof sum; k++) sum[k] ^= digest[k];
  }
  trilha_hex(sum, sizeof sum, mark.hex);
  return mark;
}

trilha_lease_name trilha_lease_name_parse(trilha_text grupo) {
  trilha_lease_name name = {.kind = TRILHA_LEASE_OF_CURSORS};
  if (grupo.size < strlen(live_prefix) || memcmp(grupo.data, live_prefix, strlen(live_prefix)) != 0) return name;
  name.kind = TRILHA_LEASE_OF_SUBSCRIPTIONS;
  if (grupo.size <= SPACE_AT || memcmp(grupo.data, member_prefix, GROUP_AT) != 0 || grupo.data[SPACE_AT] != ' ')
    return name;
  name.kind = TRILHA_LEASE_OF_MEMBER;
  memcpy(name.group.hex, grupo.data + GROUP_AT, MARK);
  memcpy(name.types.hex, grupo.data + TYPES_AT, MARK);
  return name;
}

void trilha_lease_name_format_member(const trilha_lease_name *member, const char *holder, char *out, size_t size) {
  (void)snprintf(out, size, "%s%s:%s %.70s", member_prefix, member->group.hex, member->types.hex, holder);
}
