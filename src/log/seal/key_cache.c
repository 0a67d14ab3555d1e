/* seal/key_cache: a set-associative cache of subject keys. Subject ids are keyed hashes, so their first bytes choose
 * the set, and nobody can aim at one. The table starts small, so that a few keys stay in the CPU's caches. */
#include <stdlib.h>

#include "seal/seal_internal.h"

enum { WAYS = 8, FIRST_SETS = 64 };

static size_t sets_max(const trilha_key_cache *cache) {
  return cache->capacity < WAYS ? 1 : cache->capacity / WAYS;
}

static trilha_subject_key *set_of(const trilha_key_cache *cache, const trilha_key_name *name) {
  uint64_t hash;
  memcpy(&hash, name->subject, sizeof hash);
  return &cache->slots[hash % cache->sets * WAYS];
}

bool trilha_key_cache_get(const trilha_key_cache *cache, trilha_subject_key *key, trilha_key_match match) {
  if (cache->sets == 0) return false;
  const trilha_subject_key *set = set_of(cache, &key->name);
  for (size_t i = 0; i < WAYS && set[i].state != TRILHA_KEY_MISSING; i++) {
    if (memcmp(set[i].name.subject, key->name.subject, sizeof key->name.subject) != 0) continue;
    if (match == TRILHA_MATCH_LIVE && set[i].state != TRILHA_KEY_LIVE) continue;
    if (match == TRILHA_MATCH_NAME && !trilha_key_name_equal(&set[i].name, &key->name)) continue;
    *key = set[i];
    return true;
  }
  return false;
}

/* The key's own slot or a free one; NULL when its set is full. */
static trilha_subject_key *slot_for(const trilha_key_cache *cache, const trilha_key_name *name) {
  trilha_subject_key *set = set_of(cache, name);
  for (size_t i = 0; i < WAYS; i++)
    if (set[i].state == TRILHA_KEY_MISSING || trilha_key_name_equal(&set[i].name, name)) return &set[i];
  return NULL;
}

static void store(trilha_key_cache *cache, const trilha_subject_key *key) {
  trilha_subject_key *slot = slot_for(cache, &key->name);
  *(slot != NULL ? slot : &set_of(cache, &key->name)[cache->next_victim++ % WAYS]) = *key;
}

/* Without memory the table stays as it is. */
static void grow(trilha_key_cache *cache) {
  trilha_key_cache larger = {.capacity = cache->capacity, .sets = cache->sets == 0 ? FIRST_SETS : 2 * cache->sets};
  if (larger.sets > sets_max(cache)) larger.sets = sets_max(cache);
  larger.slots = calloc(larger.sets * WAYS, sizeof *larger.slots);
  if (larger.slots == NULL) return;
  for (size_t i = 0; i < cache->sets * WAYS; i++)
    if (cache->slots[i].state != TRILHA_KEY_MISSING) store(&larger, &cache->slots[i]);
  trilha_key_cache_clear(cache);
  *cache = larger;
}

void trilha_key_cache_put(trilha_key_cache *cache, const trilha_subject_key *key) {
  if (cache->sets == 0 || (cache->sets < sets_max(cache) && slot_for(cache, &key->name) == NULL)) grow(cache);
  if (cache->sets != 0) store(cache, key);
}

void trilha_key_cache_clear(trilha_key_cache *cache) {
  if (cache->slots != NULL) explicit_bzero(cache->slots, cache->sets * WAYS * sizeof *cache->slots);
  free(cache->slots);
  *cache = (trilha_key_cache){.capacity = cache->capacity};
}
