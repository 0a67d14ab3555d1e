/* doctor/example: names one message of a finding about failing or dead ones, and the code that threw. */
#ifndef TRILHA_DOCTOR_EXAMPLE_H
#define TRILHA_DOCTOR_EXAMPLE_H

#include "doctor/check.h"

enum { TRILHA_EXAMPLES_MAX = 20 }; /* for one outbox, because each costs two queries */

/* Adds one of the group's messages to the next finding. It asks the database, so no visitor may call it. False: it
 * found none. */
bool trilha_doctor_add_example(trilha_doctor *d, const trilha_outbox_blocked_group *group);
/* Adds the class and location of d->about: to the headline if the finding is about that one cause, and otherwise to the
 * example. */
void trilha_doctor_add_thrower(trilha_doctor *d);

#endif
