/* registry: the view that publishers use, and how it stays fresh.
 *
 * One thread at a time looks at the store. From half of refresh_ms on, the first publisher that passes does it while
 * the others go on with what they have; at refresh_ms everybody waits for the answer. So the bound on staleness is
 * hard, and in normal traffic nobody waits for it but one.
 *
 * That check reads only the revision. A version is read at its first use, and again at its first use after the revision
 * has changed, so the cost does not depend on the size of the registry. */
#include "registry/registry.h"

#include <stdlib.h>
#include <time.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "base/wait.h"
#include "registry/registry_internal.h"

#define NOT_REGISTERED "Tipo de evento não registrado no Registry" /* ruling R5: byte-exact */

trilha_status trilha_registry_new(trilha_store *store, unsigned refresh_ms, const trilha_diagnostics *diagnostics,
                                  trilha_registry **ret_registry, trilha_error *err) {
  trilha_registry *r = calloc(1, sizeof *r);
  if (r == NULL) return trilha_error_no_memory(err);
  r->store = store;
  if (diagnostics != NULL) r->diagnostics = *diagnostics;
  r->refresh_ns = (int64_t)(refresh_ms == 0 ? TRILHA_REGISTRY_REFRESH_MS : refresh_ms) * 1000000;
  pthread_mutex_init(&r->lock, NULL);
  trilha_cond_init(&r->refreshed);
  *ret_registry = r;
  return TRILHA_OK;
}

void trilha_registry_free(trilha_registry *registry) {
  if (registry == NULL) return;
  trilha_registry_cache_done(&registry->cache);
  pthread_cond_destroy(&registry->refreshed);
  pthread_mutex_destroy(&registry->lock);
  free(registry);
}

/* --- looking at the store --------------------------------------------------------------------------------- */

/* Under the lock: how old is what we have? */
static bool due(const trilha_registry *r, int64_t age_ns) {
  return r->generation == 0 || r->expired || r->noted_revision > r->revision || age_ns >= r->refresh_ns;
}

static void log_refresh(const trilha_registry *r, int64_t revision, size_t cached) {
  trilha_fields fields = {.count = 0};
  trilha_fields_i64(&fields, "revision", revision);
  trilha_fields_i64(&fields, "versions", (int64_t)cached);
  trilha_emit(&r->diagnostics, TRILHA_DEBUG, "registry.refreshed", "the registry was reloaded", &fields);
}

/* Under the lock, which is given back while the store answers. */
static trilha_status refresh_locked(trilha_registry *r, trilha_deadline deadline, trilha_error *err) {
  bool expired = r->expired;
  r->refreshing = true;
  r->expired = false;
  uint64_t number = ++r->looks_begun;
  int64_t began = trilha_clock_monotonic_ns(), noted = r->noted_revision;
  const size_t cached = r->cache.count;
  pthread_mutex_unlock(&r->lock);
  int64_t revision = 0;
  const trilha_status status = r->store->op->registry_revision(r->store, deadline, &revision, err);
  /* Only the thread that set `refreshing` writes these two. */
  const bool changed = status == TRILHA_OK && (r->generation == 0 || r->revision != revision);
  if (changed) log_refresh(r, revision, cached);
  pthread_mutex_lock(&r->lock);
  if (changed) {
    r->generation++;
    r->revision = revision;
  }
  if (status == TRILHA_OK) {
    r->checked_ns = began;
    r->looks_done = number;
    if (r->noted_revision == noted) r->noted_revision = 0;
  } else if (expired) {
    r->expired = true;
  }
  r->refreshing = false;
  pthread_cond_broadcast(&r->refreshed);
  return status;
}

static trilha_status timed_out(trilha_error *err) {
  return trilha_error_set(err, TRILHA_TIMEOUT, "REGISTRY_TIMEOUT", "the deadline passed while the registry was read");
}

/* Under the lock: makes the view younger than refresh_ms. */
static trilha_status be_fresh(trilha_registry *r, trilha_deadline deadline, trilha_error *err) {
  for (;;) {
    int64_t age = trilha_clock_monotonic_ns() - r->checked_ns;
    bool must = due(r, age);
    if (!must && (r->refreshing || age < r->refresh_ns / 2)) return TRILHA_OK;
    if (!r->refreshing) {
      if (must) return refresh_locked(r, deadline, err);
      trilha_error ignored = {0}; /* ahead of time: when it fails, what we have is still young enough */
      if (refresh_locked(r, deadline, &ignored) != TRILHA_OK) trilha_error_clear(&ignored);
      return TRILHA_OK;
    }
    if (!trilha_cond_wait(&r->refreshed, &r->lock, deadline)) return timed_out(err);
  }
}

/* Under the lock: a look that begins after this call. */
static trilha_status look_afresh(trilha_registry *r, trilha_deadline deadline, trilha_error *err) {
  uint64_t wanted = r->looks_begun + 1;
  while (r->looks_done < wanted) {
    if (!r->refreshing) return refresh_locked(r, deadline, err);
    if (!trilha_cond_wait(&r->refreshed, &r->lock, deadline)) return timed_out(err);
  }
  return TRILHA_OK;
}

/* --- reading a version ------------------------------------------------------------------------------------- */

typedef struct reading {
  trilha_registry *registry;
  uint64_t generation;
  trilha_registry_entry *entry;
} reading;

static trilha_status cache_row(void *user, const trilha_type_row *row, trilha_error *err) {
  reading *read = user;
  pthread_mutex_lock(&read->registry->lock);
  read->entry = trilha_registry_entry_ref(trilha_registry_cache_put(&read->registry->cache, row, read->generation));
  pthread_mutex_unlock(&read->registry->lock);
  return read->entry == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
}

static bool is_storable(trilha_text text) {
  return text.data != NULL && trilha_utf8_valid(text.data, text.size) && trilha_text_find(text, '\0') == NULL;
}

/* Under the lock, which is released while the store answers. One thread reads at a time, so that publishers that all
 * need a version take one connection and one statement. */
static trilha_status get_locked(trilha_registry *r, trilha_text tipo, trilha_text versao, trilha_deadline deadline,
                                trilha_registry_entry **ret_entry, trilha_error *err) {
  const uint64_t wanted = r->generation;
  *ret_entry = NULL;
  for (;;) {
    trilha_registry_entry *cached = trilha_registry_cache_find(&r->cache, tipo, versao);
    if (cached != NULL && cached->generation >= wanted) {
      *ret_entry = trilha_registry_entry_ref(cached);
      return TRILHA_OK;
    }
    if (!r->reading) break;
    if (!trilha_cond_wait(&r->refreshed, &r->lock, deadline)) return timed_out(err);
  }
  if (!is_storable(tipo) || !is_storable(versao)) return TRILHA_OK;
  reading read = {.registry = r, .generation = r->generation};
  r->reading = true;
  pthread_mutex_unlock(&r->lock);
  const trilha_status status = r->store->op->type_read(r->store, tipo, versao, deadline, cache_row, &read, err);
  pthread_mutex_lock(&r->lock);
  r->reading = false;
  pthread_cond_broadcast(&r->refreshed);
  if (status == TRILHA_OK)
    *ret_entry = read.entry;
  else
    trilha_registry_entry_unref(read.entry);
  return status;
}

trilha_status trilha_registry_entry_get(trilha_registry *registry, trilha_text tipo, trilha_text versao,
                                        trilha_deadline deadline, trilha_registry_entry **ret_entry,
                                        trilha_error *err) {
  pthread_mutex_lock(&registry->lock);
  const trilha_status status = get_locked(registry, tipo, versao, deadline, ret_entry, err);
  pthread_mutex_unlock(&registry->lock);
  return status;
}

/* --- acquiring --------------------------------------------------------------------------------------------- */

/* The two times are of two databases' clocks, and rounded: in doubt the enqueue came first. */
static bool deprecated_by(const trilha_registry_type *type, int64_t enqueued_at_us) {
  if (!type->deprecated) return false;
  if (enqueued_at_us == 0 || type->deprecated_at_us == 0) return true;
  return enqueued_at_us > type->deprecated_at_us + TRILHA_REGISTRY_SKEW_MS_MAX * INT64_C(1000);
}

static bool usable(const trilha_registry_entry *entry, int64_t enqueued_at_us) {
  return entry != NULL && !deprecated_by(&entry->type, enqueued_at_us) && entry->program != NULL;
}

static trilha_status refuse(const trilha_registry_entry *entry, int64_t enqueued_at_us, trilha_error *err) {
  const char *code = entry == NULL                                 ? "EVENT_TYPE_NOT_FOUND"
                     : deprecated_by(&entry->type, enqueued_at_us) ? "EVENT_TYPE_DEPRECATED"
                                                                   : "EVENT_TYPE_WITHOUT_SCHEMA";
  return trilha_error_set(err, TRILHA_INVALID, code, "%s", NOT_REGISTERED);
}

/* A reference to the entry, usable or not, or NULL; what refuses a publish is looked up afresh first. */
static trilha_status find(trilha_registry *r, trilha_text tipo, trilha_text versao, int64_t enqueued_at_us,
                          trilha_deadline deadline, trilha_registry_entry **ret_entry, trilha_error *err) {
  pthread_mutex_lock(&r->lock);
  uint64_t looks = r->looks_begun;
  trilha_status status = be_fresh(r, deadline, err);
  if (status == TRILHA_OK) status = get_locked(r, tipo, versao, deadline, ret_entry, err);
  /* Nothing is newer than an entry of this generation if a look that began after this call has answered. */
  if (*ret_entry != NULL && !usable(*ret_entry, enqueued_at_us) &&
      (r->looks_done <= looks || (*ret_entry)->generation != r->generation)) {
    trilha_registry_entry_unref(*ret_entry);
    *ret_entry = NULL;
    status = look_afresh(r, deadline, err);
    if (status == TRILHA_OK) status = get_locked(r, tipo, versao, deadline, ret_entry, err);
  }
  pthread_mutex_unlock(&r->lock);
  return status;
}

/* Consumes the reference to `take_entry` on a failure. */
static trilha_status hand_out(trilha_registry *registry, trilha_registry_entry *take_entry, trilha_deadline deadline,
                              const trilha_registry_type **ret_type, trilha_error *err) {
  const trilha_status status = trilha_registry_entry_compile(registry, take_entry, deadline, err);
  if (status == TRILHA_OK)
    *ret_type = &take_entry->type;
  else
    trilha_registry_entry_unref(take_entry);
  return status;
}

trilha_status trilha_registry_acquire(trilha_registry *registry, trilha_text tipo, trilha_text versao,
                                      int64_t enqueued_at_us, trilha_deadline deadline,
                                      const trilha_registry_type **ret_type, trilha_error *err) {
  trilha_registry_entry *entry = NULL;
  trilha_status status = find(registry, tipo, versao, enqueued_at_us, deadline, &entry, err);
  if (status == TRILHA_OK && usable(entry, enqueued_at_us)) return hand_out(registry, entry, deadline, ret_type, err);
  if (status == TRILHA_OK) status = refuse(entry, enqueued_at_us, err);
  trilha_registry_entry_unref(entry);
  return status;
}

trilha_status trilha_registry_acquire_listed(trilha_registry *registry, const trilha_registered_type *listed,
                                             trilha_deadline deadline, const trilha_registry_type **ret_type,
                                             trilha_error *err) {
  const trilha_type_row row = {.tipo = trilha_text_of(listed->tipo),
                               .versao = trilha_text_of(listed->versao),
                               .schema = trilha_text_of(listed->schema)};
  pthread_mutex_lock(&registry->lock);
  trilha_registry_entry *entry = trilha_registry_cache_find(&registry->cache, row.tipo, row.versao);
  const trilha_registry_program *program = entry == NULL ? NULL : entry->program;
  /* With generation 0, a publisher reads the status before it uses the entry. */
  if (program == NULL || !trilha_text_equal((trilha_text){program->text, program->text_size}, row.schema))
    entry = trilha_registry_cache_put(&registry->cache, &row, 0);
  trilha_registry_entry_ref(entry);
  pthread_mutex_unlock(&registry->lock);
  return entry == NULL ? trilha_error_no_memory(err) : hand_out(registry, entry, deadline, ret_type, err);
}

void trilha_registry_release(trilha_registry *registry, const trilha_registry_type *type) {
  (void)registry;
  /* The type is the entry's first member, and entries are made on the heap, so that taking const away is fine. */
  if (type != NULL) trilha_registry_entry_unref((trilha_registry_entry *)(uintptr_t)type);
}

void trilha_registry_note_revision(trilha_registry *registry, int64_t revision) {
  pthread_mutex_lock(&registry->lock);
  if ((registry->generation == 0 || revision > registry->revision) && revision > registry->noted_revision)
    registry->noted_revision = revision;
  pthread_mutex_unlock(&registry->lock);
}

void trilha_registry_expire(trilha_registry *registry) {
  pthread_mutex_lock(&registry->lock);
  registry->expired = true;
  pthread_mutex_unlock(&registry->lock);
}
