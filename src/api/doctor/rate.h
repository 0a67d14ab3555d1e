/* doctor/rate: a wait for a rate limit is no fault. */
#ifndef TRILHA_DOCTOR_RATE_H
#define TRILHA_DOCTOR_RATE_H

#include "trilha/limits.h"

/* It asks the outbox, so call it only for a destination that would otherwise be reported. */
bool trilha_doctor_waits_for_rate(trilha_outbox *outbox, trilha_text destination);

#endif
