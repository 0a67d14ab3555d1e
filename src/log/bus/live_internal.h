/* bus/live_internal: the data of live delivery, shared by live.c and subscribe.c. Room: bus, inside.
 *
 * A type has a topic, a topic an audience for each colony that listens, an audience its listeners in the order of
 * subscription. Whoever has a colony's turn walks an audience without the mutex: listeners are only appended meanwhile,
 * and what is gone is taken out when nobody walks there.
 */
#ifndef TRILHA_BUS_LIVE_INTERNAL_H
#define TRILHA_BUS_LIVE_INTERNAL_H

#include <stdatomic.h>

#include "bus/live.h"
#include "bus/retry.h"

enum { TRILHA_TOPIC_BITS = 8, TRILHA_ENTRIES_KEPT = 64 };

typedef struct trilha_listener {
  _Atomic(struct trilha_listener *) next;
  int64_t id; /* rises along the list */
  trilha_handler handler;
  void *user;
  trilha_retry_policy retry;
  atomic_bool gone; /* unsubscribed: not called any more */
  size_t nome_size;
  char nome[];
} trilha_listener;

/* One a colony, kept as long as the bus: colonies are few. */
typedef struct trilha_mailbox {
  struct trilha_mailbox *next;
  char *colonia;
  size_t colonia_size;
  struct trilha_live_entry *first, *last;
  bool busy; /* somebody has the colony's turn */
  pthread_t runner;
  int64_t failures;    /* of the handler that the turn is retrying; 0: none */
  trilha_meter *meter; /* used only by the thread that delivers; NULL: nothing is measured */
} trilha_mailbox;

/* Those of one colony that listen to one type. */
typedef struct trilha_audience {
  struct trilha_audience *next; /* of the same topic */
  struct trilha_topic *topic;
  trilha_mailbox *mailbox;
  _Atomic(trilha_listener *) first;
  trilha_listener *last;
  size_t listening; /* without those that are gone */
  size_t gone;      /* still in the list */
  size_t waiting;   /* entries, in the mailbox or in its turn */
  size_t walkers;   /* turns under way */
} trilha_audience;

typedef struct trilha_topic {
  struct trilha_topic *next, *next_in_chain;
  trilha_audience *audiences;
  size_t listening, tipo_size;
  char tipo[];
} trilha_topic;

/* An event in a mailbox. */
typedef struct trilha_live_entry {
  struct trilha_live_entry *next;
  trilha_live_event *event;
  trilha_audience *audience;
  trilha_ticket *ticket;
  unsigned depth;
  int64_t last_id; /* later subscriptions did not exist when it was published */
} trilha_live_entry;

struct trilha_live {
  trilha_bus *bus;
  pthread_mutex_t mutex; /* guards everything below; never held while a handler runs or across the store */
  pthread_cond_t changed;
  size_t sleepers; /* that wait for it */
  trilha_mailbox *mailboxes;
  trilha_topic *topics; /* those with an audience */
  trilha_topic *chains[1 << TRILHA_TOPIC_BITS];
  int64_t last_id;
  struct trilha_delivery *running;
  trilha_live_entry *spare;
  size_t spare_count;
};

/* All with the mutex held. */
void trilha_live_wait(trilha_live *live); /* until something changed */
trilha_mailbox *trilha_mailbox_find(trilha_live *live, trilha_text colonia);
trilha_mailbox *trilha_mailbox_make(trilha_live *live, trilha_text colonia);
trilha_topic *trilha_topic_find(trilha_live *live, trilha_text tipo);
/* NULL when nobody listens. */
trilha_audience *trilha_audience_find(trilha_live *live, trilha_text tipo, trilha_text colonia);
/* Frees what of it is gone and not in use: call it after `waiting` or `walkers` has fallen. */
void trilha_audience_tidy(trilha_live *live, trilha_audience *audience);
void trilha_topics_free(trilha_live *live);

#endif
