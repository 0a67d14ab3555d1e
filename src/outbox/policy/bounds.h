/* policy/bounds: the lesser and the greater of two numbers. */
#ifndef TRILHA_POLICY_BOUNDS_H
#define TRILHA_POLICY_BOUNDS_H

#include <stdint.h>

static inline int64_t least(int64_t a, int64_t b) {
  return a < b ? a : b;
}

static inline int64_t most(int64_t a, int64_t b) {
  return a > b ? a : b;
}

#endif
