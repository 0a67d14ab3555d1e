/* json inside: strings' ends looked up in the marks that were made while the text was copied; for the cores of x86-64.
 * Room: json.
 *
 * Each string waits for the end of the one before it, and a look-up answers sooner than another search of the text. */
#ifndef TRILHA_JSON_READ_MARKS_H
#define TRILHA_JSON_READ_MARKS_H

#include "json/json_internal.h"

/* Marks that one load has at least. */
enum { MARKS_SURE = 56 };

/* The marks of the bytes from `at` on. */
static inline uint64_t marks_from(const char *marks, size_t at) {
  return trilha_json_load8(marks + at / 8) >> at % 8;
}

/* The place of the first stop from `at` on, when it is not near. */
static __attribute__((noinline)) size_t far_stop(const char *stops, size_t at) {
  uint64_t found;
  while ((found = marks_from(stops, at)) == 0) at += MARKS_SURE;
  return at + (size_t)__builtin_ctzll(found);
}

static inline bool any_mark(const char *marks, size_t at, size_t size) {
  for (; TRILHA_JSON_UNLIKELY(size > MARKS_SURE); at += MARKS_SURE, size -= MARKS_SURE)
    if (marks_from(marks, at) << (64 - MARKS_SURE) != 0) return true;
  return (marks_from(marks, at) & ((UINT64_C(1) << size) - 1)) != 0;
}

static inline char *scan_stop(const char *text, const trilha_json_marks *marks, char *p, unsigned *high) {
  size_t at = (size_t)(p - text);
  uint64_t stops = marks_from(marks->stops, at);
  size_t size = TRILHA_JSON_LIKELY(stops != 0) ? (size_t)__builtin_ctzll(stops) : far_stop(marks->stops, at) - at;
  if (TRILHA_JSON_UNLIKELY(!marks->ascii)) *high |= any_mark(marks->highs, at, size);
  return p + size;
}

/* The marks of the last bytes of a text, fewer than 32, and its end. */
static inline void marks_end(trilha_json_run *run, size_t at, uint64_t stops, uint64_t highs) {
  const uint64_t ends[2] = {htole64(stops | ~UINT64_C(0) << (run->size - at)), UINT64_MAX};
  const uint64_t none[2] = {htole64(highs), 0};
  memcpy(run->marks.stops + at / 8, ends, sizeof ends);
  memcpy(run->marks.highs + at / 8, none, sizeof none);
}

#endif
