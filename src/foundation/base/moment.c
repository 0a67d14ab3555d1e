/* base: times and durations as people type them. */
#include "base/moment.h"

#include "base/clock.h"
#include "base/error.h"

static const int64_t day_ms = 86400000;
static const int64_t longest_ms = 36500 * INT64_C(86400000);

bool trilha_duration_parse(trilha_text text, int64_t *ret_ms) {
  const struct {
    char letter;
    int64_t ms;
  } units[] = {{'w', 7 * day_ms}, {'d', day_ms}, {'h', 3600000}, {'m', 60000}, {'s', 1000}};
  size_t at = 0;
  int64_t total = 0;
  for (size_t u = 0; u < sizeof units / sizeof units[0]; u++) {
    size_t end = at;
    int64_t count = 0;
    while (end < text.size && text.data[end] >= '0' && text.data[end] <= '9' && count <= longest_ms)
      count = count * 10 + (text.data[end++] - '0');
    if (end == at || end == text.size || text.data[end] != units[u].letter) continue;
    if (count > (longest_ms - total) / units[u].ms) return false;
    total += count * units[u].ms;
    at = end + 1;
  }
  if (at == 0 || at != text.size) return false;
  *ret_ms = total;
  return true;
}

static bool parse_with_suffix(trilha_text text, trilha_text suffix, int64_t *ret_us) {
  char whole[64];
  if (text.size == 0 || text.size > sizeof whole - suffix.size) return false;
  memcpy(whole, text.data, text.size);
  memcpy(whole + text.size, suffix.data, suffix.size);
  return trilha_timestamp_parse((trilha_text){whole, text.size + suffix.size}, ret_us);
}

bool trilha_moment_parse(trilha_text text, int64_t now_us, int64_t *ret_us) {
  int64_t ago_ms = 0;
  if (trilha_timestamp_parse(text, ret_us) || parse_with_suffix(text, TRILHA_TEXT("T00:00:00Z"), ret_us)) return true;
  if (!trilha_text_is(text, "now") && !trilha_duration_parse(text, &ago_ms)) return false;
  *ret_us = trilha_timestamp_clamp(now_us - ago_ms * 1000);
  return true;
}

bool trilha_timestamp_lacks_offset(trilha_text text) {
  int64_t us = 0;
  return parse_with_suffix(text, TRILHA_TEXT("Z"), &us);
}

const char *trilha_moment_expected(trilha_text refused) {
  return trilha_timestamp_lacks_offset(refused) ? TRILHA_MOMENT_WITH_OFFSET : TRILHA_MOMENT_FORMS;
}

trilha_status trilha_moment_bound(trilha_text text, bool is_start, int64_t step_us, int64_t *ret_us,
                                  trilha_error *err) {
  if (text.data == NULL) return TRILHA_OK;
  if (!trilha_moment_parse(text, trilha_clock_wall_us(), ret_us))
    return trilha_error_set(err, TRILHA_USAGE, "FILTER_INVALID", "the %s of the time range must be %s",
                            is_start ? "start" : "end", trilha_moment_expected(text));
  if (is_start) *ret_us = trilha_timestamp_clamp(*ret_us + step_us - 1);
  *ret_us -= (*ret_us % step_us + step_us) % step_us;
  return TRILHA_OK;
}
