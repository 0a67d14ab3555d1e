/* Separate chaining, so that a slot stays valid while the table grows. */
#include "base/table.h"

#include "base/hash.h"
#include "base/uuid.h"

enum { FIRST_CAPACITY = 16 };

typedef struct trilha_table_entry {
  struct trilha_table_entry *next;
  const void *owner;
  void *value;
  uint64_t hash;
  size_t size;
  char key[];
} entry;

static uint64_t hash_of(const trilha_table *table, const void *owner, trilha_text key) {
  return trilha_hash_bytes(key.size == 0 ? "" : key.data, key.size,
                           trilha_hash_bytes((const void *)&owner, sizeof owner, table->seed));
}

static entry *find(const trilha_table *table, const void *owner, trilha_text key, uint64_t hash) {
  entry *e = table->capacity == 0 ? NULL : table->buckets[hash & (table->capacity - 1)];
  while (e != NULL &&
         (e->hash != hash || e->owner != owner || trilha_text_compare((trilha_text){e->key, e->size}, key) != 0))
    e = e->next;
  return e;
}

static bool grow(trilha_table *table, trilha_arena *arena) {
  const size_t capacity = table->capacity == 0 ? FIRST_CAPACITY : 4 * table->capacity;
  entry **buckets = (entry **)trilha_arena_array(arena, capacity, sizeof(entry *));
  if (buckets == NULL) return false;
  for (size_t i = 0; i < table->capacity; i++) {
    for (entry *e = table->buckets[i], *next = NULL; e != NULL; e = next) {
      next = e->next;
      e->next = buckets[e->hash & (capacity - 1)];
      buckets[e->hash & (capacity - 1)] = e;
    }
  }
  /* Without a random source, the address still differs from run to run. */
  if (table->capacity == 0 && !trilha_random_bytes(&table->seed, sizeof table->seed)) table->seed = (uintptr_t)buckets;
  table->buckets = buckets;
  table->capacity = capacity;
  return true;
}

void *trilha_table_get(const trilha_table *table, const void *owner, trilha_text key) {
  const entry *e = table->count == 0 ? NULL : find(table, owner, key, hash_of(table, owner, key));
  return e == NULL ? NULL : e->value;
}

void **trilha_table_slot(trilha_table *table, trilha_arena *arena, const void *owner, trilha_text key) {
  if (table->count == table->capacity && !grow(table, arena)) return NULL;
  const uint64_t hash = hash_of(table, owner, key);
  entry *e = find(table, owner, key, hash);
  if (e != NULL) return &e->value;
  if ((e = trilha_arena_alloc(arena, sizeof *e + key.size)) == NULL) return NULL;
  entry **bucket = &table->buckets[hash & (table->capacity - 1)];
  *e = (entry){.next = *bucket, .owner = owner, .hash = hash, .size = key.size};
  if (key.size != 0) memcpy(e->key, key.data, key.size);
  *bucket = e;
  table->count++;
  return &e->value;
}
