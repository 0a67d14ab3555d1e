/* base/moment: times and durations as people type them. Thread-safe. */
#ifndef TRILHA_BASE_MOMENT_H
#define TRILHA_BASE_MOMENT_H

#include "base/text.h"

/* What trilha_moment_parse() accepts, to follow "must be" in an error message. */
#define TRILHA_MOMENT_FORMS                                                                                    \
  "an ISO-8601 date and time with Z or an offset, such as 2026-06-15T10:30:00Z, a date (2026-06-15, midnight " \
  "UTC), or a duration before now (90s, 15m, 1h, 7d)"
/* To follow "must be" for a time of which trilha_timestamp_lacks_offset() is true. */
#define TRILHA_MOMENT_WITH_OFFSET \
  "given with its time zone: the offset is missing; add Z for UTC, or one such as -03:00"

/* Parses whole numbers with the units w, d, h, m and s, largest first: "30d", "1h30m". At most 36500 days. */
bool trilha_duration_parse(trilha_text text, int64_t *ret_ms);

/* Parses a point in time: a timestamp, a date (its midnight in UTC), "now", or a duration before `now_us`. */
bool trilha_moment_parse(trilha_text text, int64_t now_us, int64_t *ret_us);

/* Whether the text would be a timestamp if it had an offset. */
bool trilha_timestamp_lacks_offset(trilha_text text);

/* What a refused point in time must be: one of the two texts above. */
const char *trilha_moment_expected(trilha_text refused);

/* Reads the start or the end of a filter's time range, moved inwards to a multiple of `step_us`. It then selects the
 * same rows, if their times are such multiples. An absent text leaves *ret_us as it is. */
trilha_status trilha_moment_bound(trilha_text text, bool is_start, int64_t step_us, int64_t *ret_us, trilha_error *err);
enum { TRILHA_LOG_TIME_STEP_US = 10000 };

#endif
