/* archive/reader: archived rows by sequence number, through a small cache of footers and decoded row groups. */
#include <stdlib.h>

#include "archive/archive_internal.h"

/* --- the cache ---------------------------------------------------------------------------------------------------- */

static void release(trilha_archive *a, trilha_archive_block *block) {
  if (block == NULL) return;
  pthread_mutex_lock(&a->mutex);
  const bool last = --block->users == 0;
  pthread_mutex_unlock(&a->mutex);
  if (!last) return;
  trilha_arena_done(&block->arena);
  free(block);
}

static bool covers(const trilha_archive_reader *r, const trilha_archive_block *block, int64_t sequence) {
  return block != NULL && block->changes == r->changes && block->first <= sequence && sequence <= block->last;
}

/* Moves `block` to the front, over the slot `at`. Mutex held. */
static void put_first(trilha_archive_block **slots, size_t at, trilha_archive_block *block) {
  for (; at > 0; at--) slots[at] = slots[at - 1];
  slots[0] = block;
}

static trilha_archive_block *find(const trilha_archive_reader *r, trilha_archive_block **slots, int64_t sequence) {
  trilha_archive_block *found = NULL;
  pthread_mutex_lock(&r->archive->mutex);
  for (size_t i = 0; found == NULL && i < TRILHA_ARCHIVE_CACHED_MAX; i++) {
    if (!covers(r, slots[i], sequence)) continue;
    found = slots[i];
    found->users++;
    put_first(slots, i, found);
  }
  pthread_mutex_unlock(&r->archive->mutex);
  return found;
}

static void keep(trilha_archive *a, trilha_archive_block **slots, trilha_archive_block *block) {
  size_t at = 0;
  pthread_mutex_lock(&a->mutex);
  while (at + 1 < TRILHA_ARCHIVE_CACHED_MAX && slots[at] != NULL) at++;
  trilha_archive_block *evicted = slots[at];
  block->users++;
  put_first(slots, at, block);
  pthread_mutex_unlock(&a->mutex);
  release(a, evicted);
}

void trilha_archive_forget_group(trilha_archive_reader *r) {
  trilha_archive *a = r->archive;
  pthread_mutex_lock(&a->mutex);
  for (size_t i = 0; i < TRILHA_ARCHIVE_CACHED_MAX; i++) {
    if (a->groups[i] != r->group) continue;
    a->groups[i] = NULL;
    r->group->users--;
  }
  pthread_mutex_unlock(&a->mutex);
}

void trilha_archive_cache_done(trilha_archive *a) {
  for (size_t i = 0; i < TRILHA_ARCHIVE_CACHED_MAX; i++) {
    release(a, a->footers[i]);
    release(a, a->groups[i]);
  }
}

/* --- attempts ----------------------------------------------------------------------------------------------------- */

void trilha_archive_reader_begin(trilha_archive_reader *r) {
  trilha_archive_watch *watch = &r->archive->watch;
  pthread_mutex_lock(&watch->mutex);
  r->boundary = atomic_load(&watch->boundary);
  r->horizon = atomic_load(&watch->horizon);
  r->changes = atomic_load(&watch->changes);
  pthread_mutex_unlock(&watch->mutex);
}

static bool is_stale(const trilha_archive_reader *r) {
  return atomic_load(&r->archive->watch.changes) != r->changes;
}

bool trilha_archive_reader_must_repeat(trilha_archive_reader *r, trilha_status status, trilha_error *err) {
  release(r->archive, r->footer);
  release(r->archive, r->group);
  r->footer = r->group = NULL;
  if (is_stale(r) && !r->visitor_failed) {
    trilha_error_clear(&r->error);
    return true;
  }
  if (status != TRILHA_OK && r->error.status != TRILHA_OK) trilha_error_copy(err, &r->error);
  return false;
}

trilha_status trilha_archive_reader_deliver(void *user, const trilha_event_row *row, trilha_error *err) {
  trilha_archive_reader *r = user;
  if (is_stale(r)) return TRILHA_CANCELLED;
  trilha_status status = r->visit == NULL ? TRILHA_OK : r->visit(r->user, row, err);
  r->visitor_failed = status != TRILHA_OK;
  r->delivered++;
  r->last_delivered = row->sequence_number;
  return status;
}

/* --- seeking ------------------------------------------------------------------------------------------------------ */

static trilha_status not_archived(trilha_archive_reader *r, int64_t sequence) {
  return trilha_error_set(&r->error, TRILHA_CORRUPT, "ARCHIVE_DAMAGED",
                          "no archive file has event %lld, which the database says is archived", (long long)sequence);
}

static trilha_status name_file(trilha_archive_reader *r, const trilha_archive_record *part, trilha_status status) {
  if (status != TRILHA_OK) trilha_error_while(&r->error, "reading archive file %s/%s", part->location, part->file);
  return status;
}

/* `object` has the range of bytes. */
static trilha_status fetch(trilha_archive_reader *r, const trilha_archive_record *part, trilha_archive_object object,
                           const char *sha256, trilha_buffer *out) {
  object.location = part->location;
  object.file = part->file;
  object.deadline = r->deadline;
  if (!r->strict) object.deadline.monotonic_ns = trilha_deadline_in_ms(TRILHA_ARCHIVE_TRANSFER_MS).monotonic_ns;
  const trilha_status status = trilha_archive_get(r->archive, &object, sha256, true, out, &r->error);
  const trilha_deadline renewed = trilha_deadline_in_ms(TRILHA_STATEMENT_MS);
  if (!r->strict && renewed.monotonic_ns > r->deadline.monotonic_ns) r->deadline.monotonic_ns = renewed.monotonic_ns;
  return status;
}

static trilha_status load_footer(trilha_archive_reader *r, int64_t sequence, trilha_archive_block *b) {
  TRILHA_BUFFER_SCOPED bytes = {0};
  trilha_archive_records found = {0};
  trilha_status status = trilha_archive_read_parts(r->archive, sequence, 1, r->deadline, &found, &r->error);
  if (status == TRILHA_OK && found.count == 1) b->part = found.parts[0];
  free(found.parts);
  if (status != TRILHA_OK) return status;
  const trilha_archive_record *part = &b->part;
  if (part->bytes == 0) return not_archived(r, sequence);
  const trilha_archive_object footer = {.offset = part->bytes - part->footer_bytes, .size = part->footer_bytes};
  status = fetch(r, part, footer, part->footer_sha256, &bytes);
  if (status != TRILHA_OK) return status;
  b->first = sequence < part->first ? sequence : part->first;
  b->last = part->last;
  status = trilha_parquet_read_footer(trilha_buffer_text(&bytes), &b->arena, &b->groups, &b->count, &r->error);
  if (status == TRILHA_OK && b->groups[b->count - 1].last_sequence != part->last) status = not_archived(r, part->last);
  return name_file(r, part, status);
}

static trilha_status load_group(trilha_archive_reader *r, int64_t sequence, trilha_archive_block *b) {
  TRILHA_BUFFER_SCOPED bytes = {0};
  trilha_status status = trilha_archive_seek_file(r, sequence);
  if (status != TRILHA_OK) return status;
  const trilha_archive_record *part = &r->footer->part;
  const trilha_parquet_group *first = r->footer->groups, *end = first + r->footer->count;
  while (first->last_sequence < sequence) first++;
  const trilha_parquet_group *last = first;
  if (first->rows > 1 || r->sequential) {
    while (first->continues) first--;
    while (last + 1 < end && last[1].continues) last++;
  }
  const trilha_archive_object groups = {.offset = first->offset,
                                        .size = last->offset + last->size - first->offset,
                                        .first_group = first,
                                        .last_group = last};
  status = fetch(r, part, groups, NULL, &bytes);
  if (status != TRILHA_OK) return status;
  b->first = first == r->footer->groups ? r->footer->first : first[-1].last_sequence + 1;
  b->last = last->last_sequence;
  return name_file(
      r, part,
      trilha_parquet_read_groups(first, last, trilha_buffer_text(&bytes), &b->arena, &b->rows, &b->count, &r->error));
}

trilha_status trilha_archive_read_columns(trilha_archive_reader *r, const trilha_parquet_group *group,
                                          trilha_parquet_set columns, trilha_arena *arena,
                                          trilha_event_row **ret_rows) {
  TRILHA_BUFFER_SCOPED bytes = {0};
  const trilha_archive_record *part = &r->footer->part;
  *ret_rows = trilha_arena_array(arena, (size_t)group->rows, sizeof **ret_rows);
  trilha_status status = *ret_rows == NULL ? trilha_error_no_memory(&r->error) : TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < TRILHA_PARQUET_COLUMNS; i++) {
    const trilha_parquet_chunk *chunk = &group->chunks[i];
    char sha256[TRILHA_ARCHIVE_HEX_SIZE] = "";
    if ((columns & TRILHA_PARQUET_BIT(i)) == 0) continue;
    memcpy(sha256, chunk->sha256.data, chunk->sha256.size);
    status = fetch(r, part, (trilha_archive_object){.offset = chunk->offset, .size = chunk->size}, sha256, &bytes);
    if (status == TRILHA_OK)
      status = name_file(r, part,
                         trilha_parquet_read_column(group, i, trilha_buffer_text(&bytes), arena, *ret_rows, &r->error));
  }
  return status;
}

typedef trilha_status (*loader)(trilha_archive_reader *r, int64_t sequence, trilha_archive_block *b);

static trilha_status hold(trilha_archive_reader *r, trilha_archive_block **held, trilha_archive_block **slots,
                          int64_t sequence, loader load) {
  const trilha_status admitted = trilha_archive_admit(r);
  if (admitted != TRILHA_OK || covers(r, *held, sequence)) return admitted;
  release(r->archive, *held);
  *held = find(r, slots, sequence);
  if (*held != NULL) return TRILHA_OK;
  trilha_archive_block *block = calloc(1, sizeof *block);
  if (block == NULL) {
    trilha_error_no_memory(&r->error);
    return TRILHA_NO_MEMORY;
  }
  block->users = 1;
  block->changes = r->changes;
  *held = block;
  trilha_status status = load(r, sequence, block);
  if (status == TRILHA_OK) keep(r->archive, slots, block);
  return status;
}

trilha_status trilha_archive_seek_file(trilha_archive_reader *r, int64_t sequence) {
  return hold(r, &r->footer, r->archive->footers, sequence, load_footer);
}

trilha_status trilha_archive_seek(trilha_archive_reader *r, int64_t sequence, size_t *ret_index) {
  trilha_status status = hold(r, &r->group, r->archive->groups, sequence, load_group);
  if (status != TRILHA_OK) return status;
  size_t low = 0;
  for (size_t high = r->group->count - 1; low < high;) {
    size_t middle = low + (high - low) / 2;
    if (r->group->rows[middle].sequence_number < sequence)
      low = middle + 1;
    else
      high = middle;
  }
  *ret_index = low;
  return TRILHA_OK;
}

trilha_status trilha_archive_deliver_one(trilha_archive_reader *r, int64_t sequence) {
  size_t index = 0;
  trilha_status status = trilha_archive_seek(r, sequence, &index);
  if (status != TRILHA_OK) return status;
  const trilha_event_row *row = &r->group->rows[index];
  return row->sequence_number == sequence ? trilha_archive_reader_deliver(r, row, &r->error)
                                          : not_archived(r, sequence);
}
