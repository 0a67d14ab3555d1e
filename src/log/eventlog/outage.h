/* eventlog/outage: following the log through an outage of its database server. Private header. */
#ifndef TRILHA_EVENTLOG_OUTAGE_H
#define TRILHA_EVENTLOG_OUTAGE_H

#include "eventlog/eventlog_internal.h"

/* Call it with the result of each read. True: the stream follows the log and the failure is transient; the error is
 * cleared, a pause has passed, and the read is to be repeated. *in_outage starts false and limits the diagnostics to
 * one for each outage. */
bool trilha_eventlog_waits_out(const trilha_eventlog *log, const trilha_stream_options *options, trilha_status status,
                               bool *in_outage, trilha_error *err);

#endif
