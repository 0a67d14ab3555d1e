/* transport/wire: an envelope as bytes: JSON, CloudEvents, headers (trilha/transport.h). */
#ifndef TRILHA_TRANSPORT_WIRE_WIRE_H
#define TRILHA_TRANSPORT_WIRE_WIRE_H

#include "base/text.h"
#include "trilha/relay.h"

/* As trilha_envelope_to_json(), appended to out. */
void trilha_envelope_write_json(trilha_buffer *out, const trilha_envelope *envelope);

#endif
