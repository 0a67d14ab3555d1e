/* registry: the cached entries and their counts.
 *
 * Locks and ownership: see registry_internal.h for the locks; this file takes none. The cache holds a reference to each
 * entry, and an entry to its program. The thread that drops the last reference frees the object. */
#include <stdlib.h>

#include "registry/registry_internal.h"

/* --- counted objects ------------------------------------------------------------------------------------- */

static trilha_registry_program *program_new(trilha_text text) {
  trilha_registry_program *program = calloc(1, sizeof *program + text.size + 1);
  if (program == NULL) return NULL;
  if (pthread_mutex_init(&program->lock, NULL) != 0) {
    free(program);
    return NULL;
  }
  atomic_init(&program->refs, 1);
  atomic_init(&program->refers, false);
  atomic_init(&program->ready, false);
  program->text_size = text.size;
  if (text.size != 0) memcpy(program->text, text.data, text.size);
  return program;
}

static void program_unref(trilha_registry_program *program) {
  if (program == NULL || atomic_fetch_sub_explicit(&program->refs, 1, memory_order_acq_rel) != 1) return;
  trilha_schema_free(program->schema);
  pthread_mutex_destroy(&program->lock);
  free(program);
}

trilha_registry_entry *trilha_registry_entry_ref(trilha_registry_entry *entry) {
  if (entry != NULL) atomic_fetch_add_explicit(&entry->refs, 1, memory_order_relaxed);
  return entry;
}

void trilha_registry_entry_unref(trilha_registry_entry *entry) {
  if (entry == NULL || atomic_fetch_sub_explicit(&entry->refs, 1, memory_order_acq_rel) != 1) return;
  program_unref(entry->program);
  free(entry);
}

static trilha_registry_entry *entry_new(const trilha_type_row *row, trilha_registry_program *take_program) {
  trilha_registry_entry *entry = calloc(1, sizeof *entry + row->tipo.size + row->versao.size + 1);
  if (entry == NULL) {
    program_unref(take_program);
    return NULL;
  }
  memcpy(entry->names, row->tipo.data, row->tipo.size);
  memcpy(entry->names + row->tipo.size, row->versao.data, row->versao.size);
  entry->type.tipo = (trilha_text){entry->names, row->tipo.size};
  entry->type.versao = (trilha_text){entry->names + row->tipo.size, row->versao.size};
  entry->type.deprecated = !trilha_text_is(row->status, "ativo");
  entry->type.deprecated_at_us = row->deprecated_at_us;
  atomic_init(&entry->refs, 1);
  atomic_init(&entry->ready, false);
  entry->program = take_program;
  return entry;
}

/* --- look-up --------------------------------------------------------------------------------------------- */

static int compare_names(const trilha_registry_type *a, trilha_text tipo, trilha_text versao) {
  int order = trilha_text_compare(a->tipo, tipo);
  return order != 0 ? order : trilha_text_compare(a->versao, versao);
}

/* The index of the version, or where it belongs. */
static size_t index_of(const trilha_registry_cache *cache, trilha_text tipo, trilha_text versao, bool *ret_found) {
  size_t low = 0, high = cache->count;
  *ret_found = false;
  while (low < high) {
    size_t middle = low + (high - low) / 2;
    int order = compare_names(&cache->entries[middle]->type, tipo, versao);
    *ret_found = order == 0;
    if (order == 0) return middle;
    if (order < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return low;
}

trilha_registry_entry *trilha_registry_cache_find(const trilha_registry_cache *cache, trilha_text tipo,
                                                  trilha_text versao) {
  bool found = false;
  const size_t at = index_of(cache, tipo, versao, &found);
  return found ? cache->entries[at] : NULL;
}

/* --- changes --------------------------------------------------------------------------------------------- */

static bool grow(trilha_registry_cache *cache) {
  if (cache->count < cache->capacity) return true;
  size_t capacity = cache->capacity == 0 ? 64 : 2 * cache->capacity;
  trilha_registry_entry **entries = realloc(cache->entries, capacity * sizeof(trilha_registry_entry *));
  if (entries == NULL) return false;
  cache->entries = entries;
  cache->capacity = capacity;
  return true;
}

/* The old program when it depends only on its text, and that is the same. */
static trilha_registry_program *program_for(const trilha_registry_entry *before, const trilha_type_row *row) {
  if (before != NULL && before->program != NULL && !atomic_load(&before->program->refers) &&
      trilha_text_equal((trilha_text){before->program->text, before->program->text_size}, row->schema)) {
    atomic_fetch_add_explicit(&before->program->refs, 1, memory_order_relaxed);
    return before->program;
  }
  return program_new(row->schema);
}

trilha_registry_entry *trilha_registry_cache_put(trilha_registry_cache *cache, const trilha_type_row *row,
                                                 uint64_t generation) {
  bool found = false;
  const size_t at = index_of(cache, row->tipo, row->versao, &found);
  if (!found && !grow(cache)) return NULL;
  trilha_registry_entry *before = found ? cache->entries[at] : NULL;
  trilha_registry_program *program = row->schema.data == NULL ? NULL : program_for(before, row);
  trilha_registry_entry *entry = row->schema.data != NULL && program == NULL ? NULL : entry_new(row, program);
  if (entry == NULL) return NULL;
  entry->generation = generation;
  trilha_registry_entry_unref(before);
  if (!found)
    memmove(cache->entries + at + 1, cache->entries + at, (cache->count++ - at) * sizeof(trilha_registry_entry *));
  cache->entries[at] = entry;
  return entry;
}

void trilha_registry_cache_done(trilha_registry_cache *cache) {
  for (size_t i = 0; i < cache->count; i++) trilha_registry_entry_unref(cache->entries[i]);
  free(cache->entries);
}
