/* view/purge: see purge.h. */
#include "view/purge.h"

enum { PARTS = 5 };
static const char *const NAMES[PARTS] = {"messages", "inbox_rows", "receipts", "aggregates", "inbox_marks"};

static int64_t rows_of(const trilha_purged *r, size_t part) {
  const int64_t rows[PARTS] = {r->messages.rows, r->inbox.rows, r->receipts.rows, r->aggregates.rows,
                               r->inbox_marks.rows};
  return rows[part];
}

void trilha_view_purged(trilha_buffer *out, const trilha_purged *result, bool dry_run) {
  for (size_t i = 0; i < PARTS; i++) trilha_json_put_number(out, NAMES[i], rows_of(result, i));
  trilha_json_put_bool(out, "dry_run", dry_run);
}

bool trilha_view_purged_fields(trilha_fields *fields, const trilha_purged *result) {
  bool any = false;
  for (size_t i = 0; i < PARTS; i++) {
    trilha_fields_i64(fields, NAMES[i], rows_of(result, i));
    any |= rows_of(result, i) > 0;
  }
  return any;
}
