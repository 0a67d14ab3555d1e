/* json: the reader's core for x86-64 without AVX2, sixteen bytes at a time. */
#include "json/json_internal.h"

#if defined(__x86_64__)
#include <emmintrin.h>

#include "json/read_marks.h"

static inline char *scan_spaces(char *p) {
  for (;; p += 16) {
    __m128i bytes = _mm_loadu_si128((const __m128i *)(const void *)p);
    __m128i space = _mm_or_si128(_mm_cmpeq_epi8(bytes, _mm_set1_epi8(' ')), _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\n')));
    __m128i other =
        _mm_or_si128(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('\t')), _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\r')));
    unsigned rest = ~(unsigned)_mm_movemask_epi8(_mm_or_si128(space, other)) & 0xFFFFu;
    if (rest != 0) return p + __builtin_ctz(rest);
  }
}

static inline uint16_t stops_of(__m128i bytes) {
  __m128i quote = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('"')), backslash = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\'));
  __m128i control = _mm_cmpeq_epi8(_mm_min_epu8(bytes, _mm_set1_epi8(0x1F)), bytes);
  return (uint16_t)_mm_movemask_epi8(_mm_or_si128(_mm_or_si128(quote, backslash), control));
}

static bool scan_copy(trilha_json_run *run) {
  size_t i = 0, size = run->size, first = size;
  for (; i + 16 <= size; i += 16) {
    __m128i bytes = _mm_loadu_si128((const __m128i *)(const void *)(run->input + i));
    _mm_storeu_si128((__m128i *)(void *)(run->text + i), bytes);
    uint16_t stop = stops_of(bytes), high = (uint16_t)_mm_movemask_epi8(bytes);
    memcpy(run->marks.stops + i / 8, &stop, 2);
    memcpy(run->marks.highs + i / 8, &high, 2);
    if (high != 0 && first == size) first = i;
  }
  char rest[16] = {0};
  if (i < size) memcpy(rest, run->input + i, size - i);
  __m128i bytes = _mm_loadu_si128((const __m128i *)(const void *)rest);
  _mm_storeu_si128((__m128i *)(void *)(run->text + i), bytes);
  unsigned high = (unsigned)_mm_movemask_epi8(bytes);
  if (high != 0 && first == size) first = i;
  marks_end(run, i, stops_of(bytes), high);
  run->marks.ascii = first == size;
  return run->marks.ascii || trilha_utf8_valid(run->input + first, size - first);
}

#define TRILHA_JSON_CORE trilha_json_core_sse2
#include "json/read_core.h"
#else
typedef int trilha_json_no_sse2;
#endif
