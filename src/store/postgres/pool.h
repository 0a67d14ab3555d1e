/* store/postgres/pool: the connections that all stores of one process share for one connection string.
 * Module: store/postgres, private.
 *
 * Locks and ownership. A pool lives as long as it has members (membership.c). `lock` guards the slots' bookkeeping and
 * the queue (pool.c); a slot's connection belongs to the thread that took it. `members_lock` guards the list of
 * members, their trilha_pg_signals and the listener's orders (signals.c, listener.c). Neither lock is held across I/O
 * or together with the other. Diagnostics are emitted under `members_lock`, so a sink outlives its last call. */
#ifndef TRILHA_STORE_POSTGRES_POOL_H
#define TRILHA_STORE_POSTGRES_POOL_H

#include "growth.h"
#include "os/os.h"
#include "postgres_internal.h"
#include "store/watcher.h"

typedef struct trilha_pg_slot {
  trilha_pg_connection connection; /* first */
  const trilha_pg_store *holder;   /* NULL: free */
  trilha_pg_use use;
  uint64_t colony;         /* of the holder's use, as in trilha_pg_parameters */
  trilha_deadline slow_at; /* of the holder's use */
  int64_t taken_ns;        /* when that use began */
  int64_t used_ns;         /* since the pool's last review */
  bool connected;          /* when it was last taken or given back */
  int64_t profile;         /* connection.profile when it was given back */
  uint64_t epoch;          /* the pool's, when it was last taken */
} trilha_pg_slot;

/* An acknowledged event. */
typedef struct trilha_pg_announcement {
  int64_t sequence; /* 0: none */
  int64_t stored_us;
} trilha_pg_announcement;

typedef struct trilha_pg_listener {
  trilha_os_waker waker; /* none: the pool is not shared, and has no listener */
  pthread_t thread;
  bool runs, stopping;
  unsigned channels;              /* that it listens on now */
  trilha_pg_announcement to_send; /* the newest */
} trilha_pg_listener;

struct trilha_pg_pool {
  trilha_pg_target target;
  char *display_url;
  trilha_diagnostics diagnostics; /* passes each one on to the members */
  bool durable;
  pid_t pid;

  /* Guarded by the lock of the process's list of pools. */
  trilha_pg_pool *next;
  unsigned references;

  pthread_mutex_t lock;
  trilha_pg_slot slots[TRILHA_PG_POOL_SIZE];
  struct trilha_pg_waiter *queue; /* oldest first */
  unsigned demand;                /* the most connections that the members can use at once */
  uint64_t epoch;                 /* a connection of an earlier one is replaced before its next use */
  trilha_deadline full_until;     /* the server refused one more connection: none is tried until then */
  uint64_t starts;                /* how often it has opened its only connection, or replaced one that had ended */
  trilha_pg_growth growth;
  trilha_deadline review_at; /* when the connections that were hardly used are closed */
  atomic_bool starved;       /* a full server left it no connection, so the listener must not hold one */

  pthread_mutex_t members_lock;
  trilha_pg_store *members;
  trilha_pg_listener listener;
  trilha_watcher watcher; /* which the listener's thread polls; its lock may be taken under `members_lock` */
  char schemas[TRILHA_PG_VARIANTS_MAX][TRILHA_OUTBOX_SCHEMA_BYTES_MAX + 1]; /* the index is a store's `variant` */
};

/* membership.c. Sets s->pool to the process's pool for these options, or with `shared` false to a new one that no other
 * store can join. Connects nothing. */
trilha_status trilha_pg_pool_join(trilha_pg_store *s, const trilha_store_options *options, bool shared,
                                  trilha_error *err) TRILHA_MUST_USE;
/* Call it when no other thread uses the store. The last member closes the connections. */
void trilha_pg_pool_leave(trilha_pg_store *s);

/* pool.c. Adds the store's share to the pool's demand, or removes it and closes idle connections beyond the rest. */
void trilha_pg_pool_add_demand(const trilha_pg_store *s);
void trilha_pg_pool_remove_demand(const trilha_pg_store *s);
/* Closes the connections that the work no longer needs, and returns when to call it again. Call it without a lock. */
trilha_deadline trilha_pg_pool_shrink(trilha_pg_pool *pool);
/* An open connection that is idle now, or NULL. Never waits or connects. */
trilha_pg_connection *trilha_pg_take_idle(trilha_pg_store *s);

/* listener.c. Starts the thread if necessary, and makes it read its orders again. Call it with `members_lock` held. */
void trilha_pg_listener_wake(trilha_pg_pool *pool);
/* Makes a running thread read `starved` and poll the watcher again. Takes no lock, and never blocks. */
void trilha_pg_listener_recheck(trilha_pg_pool *pool);
/* Ends the thread. Call it without a lock. */
void trilha_pg_listener_stop(trilha_pg_pool *pool);
/* Sends the notification that the thread has not sent yet, if a connection is idle. Call it without a lock. */
void trilha_pg_listener_flush(trilha_pg_store *s);

/* questions.c. The texts of one connection's polls that recur. Zero it, and end it with trilha_pg_polls_done(). */
typedef struct trilha_pg_polls {
  trilha_buffer prepared; /* each text terminated; its position is its variant */
  trilha_buffer last;
  unsigned repeats; /* of `last` */
} trilha_pg_polls;
void trilha_pg_polls_done(trilha_pg_polls *polls);
trilha_status trilha_pg_ask_questions(trilha_pg_connection *c, trilha_pg_polls *polls, trilha_question *questions,
                                      size_t count, trilha_error *err) TRILHA_MUST_USE;

/* signals.c. Call these with `members_lock` held. The log has reached `sequence`. */
void trilha_pg_signal_log(trilha_pg_pool *pool, int64_t sequence);
/* Notifications may have been missed, so the members on these channels must poll. */
void trilha_pg_signal_gap(trilha_pg_pool *pool, unsigned channels, bool server_changed);

#endif
