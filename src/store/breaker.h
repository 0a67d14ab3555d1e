/* store/breaker: the stored state of the relay's failure policy. Times are the database's, and 0 stands for NULL. */
#ifndef TRILHA_STORE_BREAKER_H
#define TRILHA_STORE_BREAKER_H

#include "base/text.h"

typedef enum trilha_breaker_state {
  TRILHA_BREAKER_PASSING, /* the last message was accepted */
  TRILHA_BREAKER_FAILING, /* some sends have failed since, and each used an attempt */
  TRILHA_BREAKER_OPEN,    /* an outage: failures use no attempts */
  TRILHA_BREAKER_HELD,    /* an outage in which only probes are sent */
  TRILHA_BREAKER_STATES
} trilha_breaker_state;

const char *trilha_breaker_state_name(trilha_breaker_state state);
trilha_breaker_state trilha_breaker_state_of(trilha_text name);

static inline bool trilha_breaker_is_outage(trilha_breaker_state state) {
  return state == TRILHA_BREAKER_OPEN || state == TRILHA_BREAKER_HELD;
}

/* The breaker of a destination, or of one tenant at a destination. The migrations describe the columns. */
typedef struct trilha_breaker {
  trilha_text tenant_id; /* borrowed; absent: the destination's */
  int64_t version;
  int64_t failing_since_us, failures, lanes, opened_us, probes, probe_us, retry_us;
  int64_t throttled_until_us, slow_until_us; /* only of a tenant */
  trilha_breaker_state state;

  /* What a settle is to do. A read clears these. */
  bool changed;
  bool wake;               /* ends the backoff of spared lanes */
  trilha_text code, cause; /* of the last failure, borrowed; absent: the stored ones stay */
  int64_t revive_since_us; /* heads that died of `code` since then get that attempt back */
} trilha_breaker;

/* The breakers that one settle concerns: the destination's first, then some of its tenants'. */
typedef struct trilha_breaker_set {
  trilha_breaker *items;
  size_t count;
  int64_t now_us;  /* set by a read */
  bool stored;     /* set by a settle; false: another worker changed a breaker first, and nothing was written */
  int64_t revived; /* set by a settle */
} trilha_breaker_set;

/* A throttled tenant that has a lane to send, and what a worker's budget grants it. */
typedef struct trilha_throttled_tenant {
  trilha_text tenant_id;
  int64_t version, failing_since_us;
  int64_t served_us; /* its last turn */
  trilha_breaker_state state;
  bool slow, probe_due;

  /* Granted. */
  bool newest_first, probe;
  int64_t lanes, retries; /* in all, and of those the most that have failed before */
} trilha_throttled_tenant;

typedef enum trilha_throttled_kind { TRILHA_RECOVERING, TRILHA_FAILING, TRILHA_THROTTLED_KINDS } trilha_throttled_kind;

/* The throttled tenants that have a lane to send, kind by kind in the order of their last turns. */
typedef struct trilha_throttled_list {
  bool with_slow;
  int64_t from_us[TRILHA_THROTTLED_KINDS]; /* it leaves out tenants whose last turn was earlier */
  trilha_throttled_tenant *tenants;        /* room for the claim's lanes, of each kind */

  /* Set by the store. */
  size_t count;
  int64_t skipped; /* tenants that it read in vain */
  int64_t now_us;
} trilha_throttled_list;

typedef struct trilha_tenant_share {
  trilha_text tenant_id;
  int64_t lanes;
} trilha_tenant_share;

#endif
