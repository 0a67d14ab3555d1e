/* seal/key_cache: a set-associative cache of subject keys. Subject ids are keyed hashes, so their first bytes choose
 * the set, and nobody can aim at one. */
#include <stdlib.h>

#include "seal/seal_internal.h"

enum { WAYS = 8 };

static size_t set_count(const trilha_key_cache *cache) {
  return cache->capacity < WAYS ? 1 : cache->capacity / WAYS;
}

static trilha_subject_key *set_of(const trilha_key_cache *cache, const trilha_key_name *name) {
  uint64_t hash;
  memcpy(&hash, name->subject, sizeof hash);
  return &cache->slots[hash % set_count(cache) * WAYS];
}

bool trilha_key_cache_get(const trilha_key_cache *cache, trilha_subject_key *key, bool any_live) {
  if (cache->slots == NULL) return false;
  const trilha_subject_key *set = set_of(cache, &key->name);
  for (size_t i = 0; i < WAYS && set[i].state != TRILHA_KEY_MISSING; i++) {
    if (memcmp(set[i].name.subject, key->name.subject, sizeof key->name.subject) != 0) continue;
    if (any_live ? set[i].state != TRILHA_KEY_LIVE : !trilha_key_name_equal(&set[i].name, &key->name)) continue;
    *key = set[i];
    return true;
  }
  return false;
}

void trilha_key_cache_put(trilha_key_cache *cache, const trilha_subject_key *key) {
  if (cache->slots == NULL) cache->slots = calloc(set_count(cache) * WAYS, sizeof *cache->slots);
  if (cache->slots == NULL) return;
  trilha_subject_key *set = set_of(cache, &key->name);
  size_t at = 0;
  while (at < WAYS && set[at].state != TRILHA_KEY_MISSING && !trilha_key_name_equal(&set[at].name, &key->name)) at++;
  if (at == WAYS) at = cache->next_victim++ % WAYS;
  if (set[at].state == TRILHA_KEY_MISSING) cache->used++;
  set[at] = *key;
}

void trilha_key_cache_clear(trilha_key_cache *cache) {
  /* Only slots in use are written, so that the pages of a nearly empty cache stay unallocated. */
  for (size_t i = 0; cache->used != 0; i++) {
    if (cache->slots[i].state == TRILHA_KEY_MISSING) continue;
    explicit_bzero(&cache->slots[i], sizeof cache->slots[i]);
    cache->used--;
  }
  free(cache->slots);
  cache->slots = NULL;
}
