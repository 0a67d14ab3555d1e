/* doctor/rate: see rate.h. */
#include "doctor/rate.h"

#include "base/text.h"

typedef struct question {
  trilha_text destination;
  bool waits;
} question;

static trilha_status answer(void *user, const trilha_destination_limits *row) {
  question *q = user;
  q->waits |= row->is_waiting && trilha_text_equal(row->destination, q->destination);
  return TRILHA_OK;
}

bool trilha_doctor_waits_for_rate(trilha_outbox *outbox, trilha_text destination) {
  question q = {.destination = destination};
  return trilha_inspect_limits(outbox, answer, &q, NULL) == TRILHA_OK && q.waits;
}
