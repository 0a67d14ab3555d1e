/* base/idle: the environment variable TRILHA_IDLE_POLL_MS, which makes an idle process poll its database less often. */
#ifndef TRILHA_BASE_IDLE_H
#define TRILHA_BASE_IDLE_H

#include <stdint.h>

#include "trilha/error.h"

/* With longer intervals, the health checks would report work that only waits for the next poll. */
enum { TRILHA_IDLE_POLL_MS_MAX = 15000 };

/* Reads the variable. Call it when a store or a relay is opened. USAGE (IDLE_POLL_INVALID). */
trilha_status trilha_idle_poll_load(trilha_error *err) TRILHA_MUST_USE;
/* The interval of a poll that usually runs every `usual_ms`. Thread-safe. */
int64_t trilha_idle_poll_ms(int64_t usual_ms);

#endif
