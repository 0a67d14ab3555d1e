/* archive/scan: one step of a payload search, in the archive or in the database. Module header. */
#ifndef TRILHA_ARCHIVE_SCAN_H
#define TRILHA_ARCHIVE_SCAN_H

#include "store/search.h"

/* Scans the start of the range, in the scan's direction, and shortens the range to what it covered. In the database
 * that is `window` sequence numbers at most, or with by_index all. In the archive it is what was read by `until`, and
 * at least a row group. Clears by_index if it read the archive. */
trilha_status trilha_archive_scan(trilha_store *store, const trilha_search_operations *database, trilha_scan *scan,
                                  int64_t window, trilha_deadline until, trilha_error *err) TRILHA_MUST_USE;

#endif
