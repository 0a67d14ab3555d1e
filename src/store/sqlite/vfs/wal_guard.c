/* store/sqlite/vfs: keeps commits reachable when a file was removed or replaced while open, or a sync failed. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "store/sqlite/vfs/vfs.h"

/* From SQLite's description of the WAL and WAL index formats. */
enum { WAL_HEADER_BYTES = 32, WAL_SALT_OFFSET = 16, FRAME_HEADER_BYTES = 24 };

typedef struct index_header {
  uint32_t version, unused, changes;
  uint8_t initialised, big_endian_checksums;
  uint16_t page_bytes; /* 1 stands for 65536 */
  uint32_t frames, database_pages, frame_checksum[2];
  uint64_t salt;
  uint32_t checksum[2];
} index_header;

/* The index begins with two copies of its header, which other processes may be writing. */
static index_header read_header(const trilha_vfs_database *d, size_t copy) {
  enum { WORDS = sizeof(index_header) / sizeof(uint32_t) };
  uint32_t words[WORDS] = {0};
  index_header header;
  for (size_t i = 0; d->region_count > 0 && i < WORDS; i++)
    words[i] = __atomic_load_n((const uint32_t *)(void *)d->regions[0].address + copy * WORDS + i, __ATOMIC_ACQUIRE);
  memcpy(&header, words, sizeof header);
  return header;
}

uint64_t trilha_vfs_wal_salt(const trilha_vfs_database *d) {
  return read_header(d, 0).salt;
}

static off_t committed_bytes(const index_header *header) {
  const off_t page_bytes = header->page_bytes == 1 ? 65536 : header->page_bytes;
  return header->frames == 0 ? 0 : WAL_HEADER_BYTES + (off_t)header->frames * (page_bytes + FRAME_HEADER_BYTES);
}

/* After a failed sync Linux marks the pages clean, and no later sync writes them. If they hold a commit that was not
 * synced, recovery ends there and drops all later ones. Committed frames cannot change meanwhile: the caller is the
 * writer, or a checkpoint that has not copied them yet. If the writes keep failing, so does the next commit. */
void trilha_vfs_rewrite_wal(const trilha_vfs_database *d) {
  enum { ATTEMPTS = 8 };
  char data[8192];
  const index_header header = read_header(d, 0);
  const off_t end = committed_bytes(&header);
  for (off_t at = 0; at < end; at += (off_t)sizeof data) {
    const int size = end - at < (off_t)sizeof data ? (int)(end - at) : (int)sizeof data;
    if (d->wal->pMethods->xRead(d->wal, data, size, at) != SQLITE_OK) return;
    for (int left = ATTEMPTS; d->wal->pMethods->xWrite(d->wal, data, size, at) != SQLITE_OK;)
      if (--left == 0) return;
  }
}

/* False when the index describes frames that this WAL does not have: the WAL was truncated, or it was created after the
 * real one was removed. SQLite would append to it, and recovery would never reach those frames. */
static bool wal_matches_index(const trilha_vfs_database *d, off_t wal_bytes, bool check_salt) {
  index_header header = read_header(d, 0), second = read_header(d, 1);
  uint64_t salt = 0;
  if (header.frames == 0 || memcmp(&header, &second, sizeof header) != 0) return true; /* empty, or to be rebuilt */
  if (wal_bytes < committed_bytes(&header)) return false;
  return !check_salt ||
         (d->wal->pMethods->xRead(d->wal, &salt, sizeof salt, WAL_SALT_OFFSET) == SQLITE_OK && salt == header.salt);
}

static bool is_at(const char *path, trilha_vfs_identity identity, struct stat *ret_stat) {
  return stat(path, ret_stat) == 0 && trilha_vfs_is(identity, ret_stat);
}

bool trilha_vfs_is_in_place(const trilha_vfs_database *d) {
  struct stat st;
  return is_at(d->path, d->identity, &st);
}

bool trilha_vfs_commit_is_reachable(const trilha_vfs_database *d) {
  struct stat st;
  return trilha_vfs_is_in_place(d) && (d->wal == NULL || is_at(d->wal_path, d->wal_identity, &st)) &&
         (!d->shm_attached || is_at(d->shm_path, d->shm_identity, &st));
}

/* Of a connection with a WAL. `cp` keeps the inode: it empties the file, and then writes a backup's header, which is
 * not that of a WAL database. */
static bool was_overwritten(const trilha_vfs_database *d) {
  const int version = trilha_vfs_format_version(d);
  return version == 0 || version == TRILHA_SQLITE_ROLLBACK_VERSION;
}

/* Other programs would apply the WAL to the new file. It is kept, since the old file may have been kept too. A
 * database that is only missing may come back, and then needs its WAL. */
void trilha_vfs_set_wal_aside(const trilha_vfs_database *d) {
  struct stat st;
  if (d->wal == NULL || !d->shm_attached || d->inherited || stat(d->path, &st) != 0) return;
  if ((trilha_vfs_is(d->identity, &st) && !was_overwritten(d)) || !is_at(d->wal_path, d->wal_identity, &st)) return;
  char *aside = sqlite3_mprintf("%s.replaced-%llu", d->wal_path, (unsigned long long)st.st_ino);
  if (aside != NULL && rename(d->wal_path, aside) == 0 && is_at(d->shm_path, d->shm_identity, &st)) unlink(d->shm_path);
  sqlite3_free(aside);
}

bool trilha_vfs_may_write(trilha_vfs_database *d) {
  struct stat st;
  if (d->wal == NULL) return true;
  if (!is_at(d->shm_path, d->shm_identity, &st) || !is_at(d->wal_path, d->wal_identity, &st)) return false;
  if (was_overwritten(d)) return false;
  d->wal_header_checked = wal_matches_index(d, st.st_size, !d->wal_header_checked);
  return d->wal_header_checked;
}

/* A WAL that was only removed is still open here, and a checkpoint saves its commits. Once another connection has put a
 * WAL with frames or a new index in its place, copying the old frames would corrupt the database. */
bool trilha_vfs_may_checkpoint(const trilha_vfs_database *d) {
  struct stat shm, wal;
  sqlite3_int64 wal_bytes = 0;
  if (d->wal == NULL) return true;
  if (was_overwritten(d)) return false;
  bool has_shm = stat(d->shm_path, &shm) == 0;
  if (has_shm && !trilha_vfs_is(d->shm_identity, &shm)) return false;
  if (stat(d->wal_path, &wal) == 0 && !trilha_vfs_is(d->wal_identity, &wal) && (wal.st_size > 0 || !has_shm))
    return false;
  /* A writer may append between reading the size and reading the index, so a mismatch must be seen on a stable index.
   */
  index_header before = read_header(d, 0);
  if (d->wal->pMethods->xFileSize(d->wal, &wal_bytes) != SQLITE_OK) return false;
  if (wal_matches_index(d, wal_bytes, true)) return true;
  index_header after = read_header(d, 0);
  return memcmp(&before, &after, sizeof before) != 0;
}
