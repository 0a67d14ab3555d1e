/* One message at an inbox. Its calls overlap in every way, as after lost leases, and each may die at any step.
 * A call accepts the message before its handler, or writes the row with COMMIT if the inbox was found to lack it.
 * Sources: inbox_accept, inbox_lacks and inbox_take in sql/postgres/routines/outbox/inbox.sql. */

#ifndef CALLS
#define CALLS 4
#endif
#define NOBODY 255

bool stored;              /* the inbox's row, committed */
byte row_lock = NOBODY;   /* who has inserted it, and has not ended */
byte effects;             /* committed */

inline call_handler() { assert(!resent) }  /* a resend calls no handler */
inline roll_back() { if :: row_lock == _pid -> row_lock = NOBODY :: else fi }
inline commit() {
  atomic {
    effects++; assert(effects == 1);
    if :: row_lock == _pid -> stored = true; row_lock = NOBODY :: else fi
  }
}
inline may_die() { if :: atomic { roll_back(); goto ended } :: true fi }

active [CALLS] proctype call() {
  bool resent, lacks, only_asks;
  resent = stored;                         /* the call is delivered */
  if
#ifdef MUTANT_TAKE_UNASKED
  :: lacks = true
#else
  :: lacks = !stored                       /* inbox_lacks, in another call's statement */
#endif
  :: true                                  /* a retry, or nobody has asked */
  fi;
  if :: !lacks -> goto first :: else fi;

  call_handler();
  may_die();
  if
  :: only_asks = true; goto first          /* the effect fails, perhaps because another call has done it */
  :: true
  fi;
#ifdef MUTANT_TAKE_AFTER_COMMIT
  commit();
  may_die();
  stored = true;
  goto acknowledged;
#endif
  atomic {                                 /* inbox_take waits for another transaction's row */
    row_lock == NOBODY;
    if
#ifdef MUTANT_TAKE_IGNORES_REPEAT
    :: stored
#else
    :: stored -> goto first                /* the primary key: the server skips the COMMIT */
#endif
    :: else -> row_lock = _pid
    fi
  }
  may_die();
  if
  :: commit(); goto acknowledged
  :: commit()                              /* the answer is lost */
  :: roll_back()                           /* the COMMIT is lost */
  fi;
#ifdef MUTANT_TRUST_LOST_ANSWER
  goto acknowledged;
#endif
  only_asks = true;

first:
  atomic {                                 /* inbox_accept */
    row_lock == NOBODY;
    if :: stored -> goto acknowledged :: else -> row_lock = _pid fi
  }
  if :: only_asks -> roll_back(); goto ended :: else fi;
  call_handler();
  may_die();
  commit();
  may_die();

acknowledged:
  assert(stored && effects == 1);
ended:
  skip
}
