/* base/table: a hash table in an arena, from an address and some bytes to a pointer. One owner; not thread-safe. */
#ifndef TRILHA_BASE_TABLE_H
#define TRILHA_BASE_TABLE_H

#include <stdint.h>

#include "base/arena.h"

/* Zero-initialised it is empty. Entries are never removed. Each table has a random seed, so keys may come from outside.
 */
typedef struct trilha_table {
  struct trilha_table_entry **buckets;
  size_t count, capacity;
  uint64_t seed;
} trilha_table;

/* The bytes of an object or array without padding, as a key. */
#define TRILHA_TABLE_KEY(object) ((trilha_text){(const char *)&(object), sizeof(object)})

/* Returns the value, or NULL. `owner` is only compared: it lets many small maps share one table, and may be NULL. */
void *trilha_table_get(const trilha_table *table, const void *owner, trilha_text key);
/* Returns where the value is kept, which never moves and holds NULL at first. Copies the key. NULL when out of memory.
 */
void **trilha_table_slot(trilha_table *table, trilha_arena *arena, const void *owner, trilha_text key);

#endif
