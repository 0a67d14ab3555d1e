/* store/sqlite: overwrites the unused bytes of a database file with zeros.
 *
 * A connection without secure_delete leaves old rows in free pages, between the cells of used pages, and behind the end
 * of a long value. VACUUM would remove them, but it can renumber the rows of the application's tables, fails on an
 * index with the application's collation or function, and needs twice the file's size.
 *
 * This follows SQLite's documented file format, and writes only bytes that no reader interprets. So readers go on, and
 * a crash harms nothing. The caller holds the write lock, and the whole WAL is in the file. */
#include "store/sqlite/scrub.h"

#include <stdlib.h>

#include "sqlite_queries.h"

enum {
  FILE_HEADER_BYTES = 100,
  PAGE_BYTES_MAX = 65536,
  CELL_HEADER_MAX = 4 + 9 + 9, /* a cell at the page's end is parsed before its size is checked */
  INDEX_INTERIOR = 2,
  TABLE_INTERIOR = 5,
  INDEX_LEAF = 10,
  TABLE_LEAF = 13,
};

typedef struct scrub {
  sqlite3_file *file;
  uint32_t page_bytes, usable_bytes, page_count;
  unsigned char *visited; /* a bit for each page */
  trilha_buffer pending;  /* of uint32_t: the B-tree pages to visit */
  bool wrote;
  unsigned char page[PAGE_BYTES_MAX + CELL_HEADER_MAX], other[PAGE_BYTES_MAX], zeros[PAGE_BYTES_MAX];
} scrub;

/* Functions that return an int return an SQLite result code. */

static uint32_t get2(const unsigned char *at) {
  return (uint32_t)at[0] << 8 | at[1];
}

static uint32_t get4(const unsigned char *at) {
  return get2(at) << 16 | get2(at + 2);
}

static uint64_t take_varint(const unsigned char *page, uint32_t *at) {
  uint64_t value = 0;
  for (int i = 0; i < 8; i++) {
    const unsigned char byte = page[(*at)++];
    value = value << 7 | (byte & 0x7fU);
    if (byte < 0x80) return value;
  }
  return value << 8 | page[(*at)++];
}

/* A page with two uses is damage, and one use's unused bytes may be the other's data. */
static int read_page(scrub *s, uint32_t number, unsigned char *out) {
  if (number == 0 || number > s->page_count || (s->visited[number / 8] >> number % 8 & 1) != 0) return SQLITE_CORRUPT;
  s->visited[number / 8] |= (unsigned char)(1U << number % 8);
  return s->file->pMethods->xRead(s->file, out, (int)s->page_bytes, (sqlite3_int64)(number - 1) * s->page_bytes);
}

static int clear(scrub *s, uint32_t number, const unsigned char *page, uint32_t from, uint32_t to) {
  if (from > to || to > s->usable_bytes) return SQLITE_CORRUPT;
  if (memcmp(page + from, s->zeros, to - from) == 0) return SQLITE_OK;
  s->wrote = true;
  return s->file->pMethods->xWrite(s->file, s->zeros, (int)(to - from),
                                   (sqlite3_int64)(number - 1) * s->page_bytes + from);
}

static void visit_later(scrub *s, uint32_t number) {
  trilha_buffer_append(&s->pending, &number, sizeof number);
}

static int scrub_overflow(scrub *s, uint32_t number, uint64_t bytes) {
  for (;; bytes -= s->usable_bytes - 4, number = get4(s->other)) {
    const int rc = read_page(s, number, s->other);
    if (rc != SQLITE_OK) return rc;
    if (bytes <= s->usable_bytes - 4) return clear(s, number, s->other, 4 + (uint32_t)bytes, s->usable_bytes);
  }
}

static int follow_cell(scrub *s, unsigned type, uint32_t at) {
  const uint32_t usable = s->usable_bytes, least = (usable - 12) * 32 / 255 - 23;
  const uint32_t most = type == TABLE_LEAF ? usable - 35 : (usable - 12) * 64 / 255 - 23;
  if (type == INDEX_INTERIOR || type == TABLE_INTERIOR) {
    visit_later(s, get4(s->page + at));
    at += 4;
  }
  const uint64_t bytes = type == TABLE_INTERIOR ? 0 : take_varint(s->page, &at);
  if (bytes <= most) return SQLITE_OK;
  if (type == TABLE_LEAF) take_varint(s->page, &at); /* the row id */
  uint32_t local = least + (uint32_t)((bytes - least) % (usable - 4));
  if (local > most) local = least;
  if (at + local + 4 > usable) return SQLITE_CORRUPT;
  return scrub_overflow(s, get4(s->page + at + local), bytes - local);
}

/* Each free block begins with the offset of the next one, and its own size. */
static int clear_free_blocks(scrub *s, uint32_t number, uint32_t first, uint32_t content) {
  int rc = SQLITE_OK;
  for (uint32_t at = first, end = content; rc == SQLITE_OK && at != 0; at = get2(s->page + at)) {
    if (at < end || at + 4 > s->usable_bytes) return SQLITE_CORRUPT;
    end = at + get2(s->page + at + 2);
    rc = clear(s, number, s->page, at + 4, end);
  }
  return rc;
}

static int scrub_tree_page(scrub *s, uint32_t number) {
  int rc = read_page(s, number, s->page);
  if (rc != SQLITE_OK) return rc;
  const uint32_t start = number == 1 ? FILE_HEADER_BYTES : 0;
  const unsigned char *header = s->page + start;
  const bool interior = header[0] == INDEX_INTERIOR || header[0] == TABLE_INTERIOR;
  const uint32_t first_pointer = start + (interior ? 12 : 8), gap = first_pointer + 2 * get2(header + 3);
  const uint32_t content = get2(header + 5) == 0 ? PAGE_BYTES_MAX : get2(header + 5);
  if (!interior && header[0] != INDEX_LEAF && header[0] != TABLE_LEAF) return SQLITE_CORRUPT;
  if (gap > content || content > s->usable_bytes) return SQLITE_CORRUPT;
  if (interior) visit_later(s, get4(header + 8));
  /* Backwards, so that the children are read in their order. */
  for (uint32_t pointer = gap; rc == SQLITE_OK && pointer > first_pointer; pointer -= 2) {
    const uint32_t at = get2(s->page + pointer - 2);
    rc = at < content || at >= s->usable_bytes ? SQLITE_CORRUPT : follow_cell(s, header[0], at);
  }
  if (rc == SQLITE_OK) rc = clear(s, number, s->page, gap, content);
  return rc == SQLITE_OK ? clear_free_blocks(s, number, get2(header + 1), content) : rc;
}

static int scrub_trees(scrub *s, sqlite3 *db) {
  sqlite3_stmt *roots = NULL;
  int rc = sqlite3_prepare_v2(db, trilha_sql_sqlite_scrub_roots, -1, &roots, NULL);
  while (rc == SQLITE_OK && (rc = sqlite3_step(roots)) == SQLITE_ROW) {
    visit_later(s, (uint32_t)sqlite3_column_int64(roots, 0));
    rc = SQLITE_OK;
  }
  sqlite3_finalize(roots);
  if (rc != SQLITE_DONE) return rc;
  for (rc = SQLITE_OK; rc == SQLITE_OK && s->pending.failed == TRILHA_OK && s->pending.size != 0;) {
    uint32_t number;
    s->pending.size -= sizeof number;
    memcpy(&number, s->pending.data + s->pending.size, sizeof number);
    rc = scrub_tree_page(s, number);
  }
  return s->pending.failed == TRILHA_OK ? rc : SQLITE_NOMEM;
}

/* A trunk page has the number of the next one, a count, and that many numbers of free pages. */
static int scrub_free_pages(scrub *s, uint32_t first_trunk) {
  int rc = SQLITE_OK;
  for (uint32_t trunk = first_trunk; rc == SQLITE_OK && trunk != 0; trunk = get4(s->page)) {
    if ((rc = read_page(s, trunk, s->page)) != SQLITE_OK) return rc;
    if (get4(s->page + 4) > s->usable_bytes / 4 - 2) return SQLITE_CORRUPT;
    const uint32_t end = 8 + 4 * get4(s->page + 4);
    rc = clear(s, trunk, s->page, end, s->usable_bytes);
    for (uint32_t at = 8; rc == SQLITE_OK && at < end; at += 4) {
      rc = read_page(s, get4(s->page + at), s->other);
      if (rc == SQLITE_OK) rc = clear(s, get4(s->page + at), s->other, 0, s->usable_bytes);
    }
  }
  return rc;
}

/* Other connections drop their cached pages after any commit, and would otherwise write the old bytes back. Setting
 * the user version to its own value is a commit that changes nothing. */
static int expire_caches(sqlite3 *db, const unsigned char *header) {
  const char *pragma = trilha_sql_sqlite_scrub_user_version;
  char *sql = sqlite3_mprintf("%.*s = %d", (int)strcspn(pragma, ";"), pragma, (int)get4(header + 60));
  const int rc = sql == NULL ? SQLITE_NOMEM : sqlite3_exec(db, sql, NULL, NULL, NULL);
  sqlite3_free(sql);
  return rc;
}

static int scrub_file(scrub *s, sqlite3 *db) {
  unsigned char header[FILE_HEADER_BYTES];
  sqlite3_int64 bytes = 0;
  int rc = sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, (void *)&s->file);
  if (rc == SQLITE_OK) rc = s->file->pMethods->xRead(s->file, header, sizeof header, 0);
  if (rc == SQLITE_OK) rc = s->file->pMethods->xFileSize(s->file, &bytes);
  if (rc != SQLITE_OK) return rc;
  s->page_bytes = get2(header + 16) == 1 ? PAGE_BYTES_MAX : get2(header + 16);
  if (s->page_bytes < 512) return SQLITE_CORRUPT;
  s->usable_bytes = s->page_bytes - header[20];
  s->page_count = (uint32_t)(bytes / s->page_bytes);
  if ((s->visited = calloc(s->page_count / 8 + 1, 1)) == NULL) return SQLITE_NOMEM;
  rc = scrub_trees(s, db);
  if (rc == SQLITE_OK) rc = scrub_free_pages(s, get4(header + 32));
  if (rc == SQLITE_OK && s->wrote) rc = s->file->pMethods->xSync(s->file, SQLITE_SYNC_FULL);
  sqlite3_db_release_memory(db); /* this connection's cache */
  return rc == SQLITE_OK ? expire_caches(db, header) : rc;
}

/* A connection cannot checkpoint inside its own transaction. */
trilha_status trilha_sqlite_copy_wal(const trilha_sqlite_store *s, int wait_ms, bool *ret_copied, trilha_error *err) {
  trilha_sqlite_connection *c = NULL;
  const trilha_deadline wait = trilha_deadline_in_ms(wait_ms);
  trilha_status status =
      trilha_sqlite_connect(s->path, TRILHA_SQLITE_READ, trilha_deadline_in_ms(s->lock_timeout_ms), &c, err);
  while (status == TRILHA_OK) {
    int frames = -1, copied = -1;
    const int rc = sqlite3_wal_checkpoint_v2(c->db, "main", SQLITE_CHECKPOINT_PASSIVE, &frames, &copied);
    if (rc != SQLITE_OK && (rc & 0xff) != SQLITE_BUSY)
      status = trilha_sqlite_fail(c, rc, err, "checkpointing the write-ahead log");
    *ret_copied = rc == SQLITE_OK && frames >= 0 && copied == frames;
    if (*ret_copied || trilha_deadline_passed(wait)) break;
    trilha_clock_sleep_ms(1);
  }
  trilha_sqlite_disconnect(c);
  return status;
}

trilha_status trilha_sqlite_scrub(trilha_sqlite_store *store, trilha_error *err) {
  scrub *s = calloc(1, sizeof *s);
  if (s == NULL) return trilha_error_no_memory(err);
  trilha_sqlite_set_deadline(store->writer, TRILHA_NO_DEADLINE);
  const int rc = scrub_file(s, store->writer->db);
  trilha_buffer_done(&s->pending);
  free(s->visited);
  free(s);
  return rc == SQLITE_OK ? TRILHA_OK : trilha_sqlite_fail(NULL, rc, err, "overwriting the file's unused space");
}
