-- A plan that needs a disabled method gets so high a cost that PostgreSQL compiles it just in time, which takes about a second at each call.
ALTER FUNCTION {{p}}inbox_conflicts(text, text, uuid, bigint, bigint) SET jit = off;
ALTER FUNCTION {{p}}inbox_list(text, text, uuid, bigint, timestamptz, text, text, uuid) SET jit = off;
ALTER FUNCTION {{p}}outbox_cancel_delayed(text, text) SET jit = off;
ALTER FUNCTION {{p}}outbox_claim(smallint, text, text, bigint, bigint, bigint, text[], timestamptz[], timestamptz[], timestamptz) SET jit = off;
ALTER FUNCTION {{p}}outbox_counter_catch_up() SET jit = off;
ALTER FUNCTION {{p}}outbox_delayed_check_id(uuid) SET jit = off;
ALTER FUNCTION {{p}}outbox_enqueue_delayed(text, text, text, text, text, text, text, uuid, timestamptz, text, uuid, text, uuid, text, timestamptz) SET jit = off;
ALTER FUNCTION {{p}}outbox_fetch(smallint, bigint[], bigint[], bigint, bigint) SET jit = off;
ALTER FUNCTION {{p}}outbox_fetch(smallint, bigint[], bigint[], bigint, bigint, text[], text[], text[], timestamptz[], timestamptz) SET jit = off;
ALTER FUNCTION {{p}}outbox_hide_error_text() SET jit = off;
ALTER FUNCTION {{p}}outbox_message_boundary(uuid, uuid, bigint) SET jit = off;
ALTER FUNCTION {{p}}outbox_operate(uuid, text, boolean, text, text, text, boolean) SET jit = off;
ALTER FUNCTION {{p}}outbox_quotas() SET jit = off;
ALTER FUNCTION {{p}}outbox_renew(smallint, text, timestamptz, bigint, bigint, bigint) SET jit = off;
ALTER FUNCTION {{p}}outbox_service_may(text, smallint, text[], text[], text[]) SET jit = off;
ALTER FUNCTION {{p}}outbox_settle(smallint, tid[], text[], timestamptz[], bigint[], bigint[], bigint[], bigint[], bigint[], text[], text[], uuid[], timestamptz) SET jit = off;
