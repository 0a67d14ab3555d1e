/* person: what its files share. Private header. */
#ifndef TRILHA_PERSON_INTERNAL_H
#define TRILHA_PERSON_INTERNAL_H

#include "base/error.h"
#include "base/hash.h"
#include "base/uuid.h"
#include "bus/erased.h"
#include "outbox/outbox.h"
#include "person/person.h"
#include "store/operator.h"

enum {
  TRILHA_PERSON_PAGE = 100,            /* messages read by one statement */
  TRILHA_PERSON_BATCH = 1000,          /* ids or erasures given to one statement */
  TRILHA_PERSON_LEASE_WAIT_MS = 15000, /* for leases and transactions to end, in all of one erasure */
};

#define TRILHA_PERSON_ITEMS(type, buffer) ((type *)(void *)(buffer)->data)
#define TRILHA_PERSON_COUNT(type, buffer) ((buffer)->size / sizeof(type))

/* An event or message of the person, by whose id dead letters and inbox rows are found. */
typedef struct trilha_person_id {
  char id[TRILHA_UUID_TEXT_SIZE];
  char digest[2 * TRILHA_SHA256_SIZE + 1]; /* of a message's erased form; else empty */
  bool erased;
  bool shared; /* it also has another subject's values, which a text about it may quote */
} trilha_person_id;

/* The aggregate and time of the person's newest event, for each origin that relays from an outbox. */
typedef struct trilha_person_origin {
  const char *origem, *tenant_id, *aggregate_type, *aggregate_key;
  int64_t at_us;
} trilha_person_origin;

/* A registered version that names subjects. */
typedef struct trilha_person_rules {
  trilha_text tipo;
  const trilha_json_value *schema;
} trilha_person_rules;

/* One pass over everything. */
typedef struct trilha_person {
  const trilha_person_parts *parts;
  const trilha_subject_request *request; /* of a sweep: without subject and tenant */
  const trilha_targets *targets;
  bool counts; /* the visitor gets counts at the end, instead of each record */
  bool erases;
  bool is_silent; /* it only decides whether there is anything to erase */
  char search_id[TRILHA_UUID_TEXT_SIZE];
  trilha_arena arena;
  trilha_buffer ids, origins, rules, tallies, json;
  trilha_buffer tenants; /* the names of those that were reported as not covered, each terminated */
  bool has_waited;
  trilha_deadline lease_wait; /* set by the first wait */
  int64_t found, mentioned, changed, unreached, skipped, pending;
  int64_t gaps; /* what was left out, and may hold the person's data */
  bool saw_tenant;
  trilha_error first_unreached, first_gap;
  trilha_status stopped; /* what the visitor returned */
} trilha_person;

/* record.c. A record's own members are added to p->json, each with a leading comma, before it is emitted. */
void trilha_person_add(trilha_person *p, const char *name, trilha_text text);
void trilha_person_add_fields(trilha_person *p, trilha_text pointers);
trilha_status trilha_person_emit(trilha_person *p, trilha_subject_record record, trilha_error *err) TRILHA_MUST_USE;
/* Turns a failure into an "unreached" record, unless it must end the pass. */
trilha_status trilha_person_unreached(trilha_person *p, trilha_subject_record record, const trilha_error *cause,
                                      trilha_error *err) TRILHA_MUST_USE;
/* Ends the detail of a gap that may be another person with the same id. */
#define TRILHA_PERSON_OR_EXACT "; if not, add --exact"
/* Emits a "not_covered" record that makes the request fail. */
trilha_status trilha_person_gap(trilha_person *p, const char *kind, const char *source, const char *detail,
                                trilha_error *err) TRILHA_MUST_USE;
/* The same for a tenant, or for none, unless it was named already. */
trilha_status trilha_person_tenant_gap(trilha_person *p, trilha_text tenant_id, const char *detail,
                                       trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_person_emit_counts(trilha_person *p, trilha_error *err) TRILHA_MUST_USE;

/* attribute.c: whose data a content is. */
typedef struct trilha_attribution {
  trilha_buffer subjects; /* trilha_payload_subject */
  bool refused;           /* a publish would refuse it, so it has no erased form */
} trilha_attribution;
/* The document lives as long as the arena. *ret_root stays as it is for a text that is not JSON. */
trilha_status trilha_person_parse(trilha_arena *arena, trilha_text text, const trilha_json_value **ret_root,
                                  trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_person_load_rules(trilha_person *p, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_person_attribute(const trilha_person *p, const trilha_enqueued_content *content,
                                      trilha_attribution *attribution, trilha_error *err) TRILHA_MUST_USE;

/* mentions.c */
typedef struct trilha_mention_place {
  trilha_text tipo, aggregate_key, payload;
  const trilha_json_value *root; /* NULL: the payload does not parse */
  bool is_anothers;              /* its type's rules attribute it to other subjects */
} trilha_mention_place;
/* Whether the request's subject is a word of the aggregate key, or of the payload's strings or ids. */
bool trilha_person_is_mentioned(const trilha_person *p, const trilha_mention_place *place);
/* Searches the same texts for a value whose mentions are erased. */
trilha_status trilha_person_find_erased_mention(const trilha_person *p, const trilha_mention_place *place,
                                                trilha_mention_search *erased, trilha_error *err) TRILHA_MUST_USE;

/* messages.c */
/* Sleeps for a moment. False: the erasure has used up its time for waiting. */
bool trilha_person_wait(trilha_person *p);
trilha_status trilha_person_messages(trilha_person *p, const trilha_person_source *source,
                                     trilha_error *err) TRILHA_MUST_USE;

/* events.c. The last two look for p->ids, which must be sorted by then. */
trilha_status trilha_person_events(trilha_person *p, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_person_sort_ids(trilha_person *p, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_person_letters(trilha_person *p, trilha_error *err) TRILHA_MUST_USE;
trilha_status trilha_person_inbox(trilha_person *p, const trilha_person_source *source,
                                  trilha_error *err) TRILHA_MUST_USE;

#endif
