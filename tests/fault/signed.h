/* tests/fault/signed: a webhook whose secrets rotate: a worker that signs, a process of its own, and a receiver in this
 * one that knows one secret at a time. Secrets go by numbers, from 1. */
#ifndef TRILHA_TESTS_FAULT_SIGNED_H
#define TRILHA_TESTS_FAULT_SIGNED_H

#include "outbox/producer.h"

typedef struct signed_hook signed_hook;

/* Routes every message that is enqueued from now on to it too. */
signed_hook *signed_open(const trilha_fixture *f);
/* As docs/guide/outbox.md says: the new secret before the old, the receiver changes, the old one goes. Messages must
 * flow. */
void signed_rotate(signed_hook *hook);
/* The test fails unless the receiver refused nothing, and had in their order all messages that had an effect. */
void signed_close(signed_hook *take_hook, const trilha_producer *p);
/* A role's whole life: signs with two secrets, or with one that is named twice. The exit status. */
int signed_role_worker(const char *outbox_url, const char *url, const char *newest, const char *oldest);

#endif
