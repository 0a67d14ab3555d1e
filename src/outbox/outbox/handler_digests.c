/* outbox/handler_digests: tells a build that has run here from a new one that declares the same.
 *
 * A listener's *digest* covers the compiled code of every handler of its type that is at its destination or is leaving
 * it. A known handler lists its latest digests, one a line, each followed by the lineage that it had then unless that
 * is its place. */
#include "base/error.h"
#include "base/hash.h"
#include "outbox/declare_internal.h"

enum { DIGEST_BYTES = 6, DIGEST_CHARS = 2 * DIGEST_BYTES };

static void add_line(trilha_buffer *out, trilha_text text) {
  if (text.size > 0) trilha_buffer_add_text(out, text);
  trilha_buffer_add_char(out, '\n');
}

static trilha_status set_digest(trilha_declared *item, const trilha_declared *items, size_t count, trilha_arena *arena,
                                trilha_error *err) {
  TRILHA_BUFFER_SCOPED code = {0};
  add_line(&code, item->name);
  for (const trilha_declared *other = items; other < items + count; other++) {
    if (!trilha_role_handles(other->role) || !trilha_text_equal(other->type_pattern, item->type_pattern)) continue;
    if (!trilha_text_equal(other->name, item->name) && !trilha_text_equal(other->formerly, item->name)) continue;
    add_line(&code, other->name);
    add_line(&code, other->place);
    add_line(&code, other->former_place);
    add_line(&code, other->fingerprint);
  }
  unsigned char sum[TRILHA_SHA256_SIZE];
  char *digest = trilha_arena_alloc(arena, DIGEST_CHARS + 1);
  if (digest == NULL || code.failed != TRILHA_OK) return trilha_error_no_memory(err);
  trilha_sha256(trilha_buffer_text(&code), sum);
  trilha_hex(sum, DIGEST_BYTES, digest);
  item->digest = (trilha_text){digest, DIGEST_CHARS};
  return TRILHA_OK;
}

/* The last line may be cut off, and then has no line feed. */
static trilha_text lineage_with(const trilha_known_handler *known, trilha_text digest) {
  trilha_text rest = known->digests;
  for (const char *end; rest.size > 0 && (end = trilha_text_find(rest, '\n')) != NULL;) {
    const size_t size = (size_t)(end - rest.data);
    if (size >= digest.size && memcmp(rest.data, digest.data, digest.size) == 0)
      return size == digest.size ? known->place : (trilha_text){rest.data + digest.size, size - digest.size};
    rest = (trilha_text){end + 1, rest.size - size - 1};
  }
  return (trilha_text){0};
}

/* A rollback may have given a place back to an earlier handler. The newest build's is then listed beside that one. */
static trilha_status add_displaced(trilha_handler_history *history, trilha_error *err) {
  for (trilha_known_handler *k = history->known; k != NULL; k = k->next) {
    if (!k->is_newest || k->digests.size <= DIGEST_CHARS) continue;
    const trilha_text lineage = lineage_with(k, (trilha_text){k->digests.data, DIGEST_CHARS});
    if (lineage.size == 0 || trilha_text_equal(lineage, k->lineage)) continue;
    trilha_known_handler *newest = trilha_arena_alloc(history->arena, sizeof *newest);
    if (newest == NULL) return trilha_error_no_memory(err);
    *newest = *k;
    newest->next = history->known;
    newest->lineage = lineage;
    newest->is_latest = newest->is_running = newest->is_retired = k->is_newest = false;
    history->known = newest;
  }
  return TRILHA_OK;
}

trilha_status trilha_handler_digests_find(trilha_declared *items, size_t count, trilha_handler_history *history,
                                          trilha_error *err) {
  for (trilha_declared *item = items; item < items + count; item++) {
    item->past_lineage = (trilha_text){0};
    if (item->place.size == 0 || !(trilha_declared_is_listener(item) || item->role == TRILHA_ROLE_OTHER)) continue;
    const trilha_status status = set_digest(item, items, count, history->arena, err);
    if (status != TRILHA_OK) return status;
    for (const trilha_known_handler *k = history->known; item->past_lineage.size == 0 && k != NULL; k = k->next)
      if (trilha_text_equal(k->place, item->place) && trilha_text_equal(k->type_pattern, item->type_pattern))
        item->past_lineage = lineage_with(k, item->digest);
  }
  return add_displaced(history, err);
}
