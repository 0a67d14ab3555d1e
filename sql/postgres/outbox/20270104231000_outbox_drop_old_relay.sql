-- Drops the routines that only the workers of 0.6.0 and earlier call. It locks no table.
-- It follows the generated migration, because until then the heartbeat of 0.7.0 calls the shorter outbox_worker_beat.
DROP FUNCTION {{p}}outbox_claim(smallint, text, text, bigint, bigint, bigint, text[], timestamptz[], timestamptz[],
    timestamptz),
    {{p}}outbox_claim(smallint, text, text, bigint, bigint, bigint, text[], timestamptz[], timestamptz[], timestamptz,
        timestamptz, bigint, bigint, text[], bigint[]),
    {{p}}outbox_claim_lanes(smallint, text, text, bigint, bigint, bigint, text[], timestamptz[], timestamptz[],
        timestamptz, timestamptz, bigint, bigint, text[], bigint[]),
    {{p}}outbox_claim_throttled(smallint, text, jsonb, bigint, bigint, timestamptz, timestamptz, bigint, bigint),
    {{p}}outbox_claim_granted(smallint, text, jsonb, bigint, bigint, timestamptz, timestamptz, bigint, bigint),
    {{p}}outbox_fetch(smallint, bigint[], bigint[], bigint, bigint),
    {{p}}outbox_settle(smallint, tid[], text[], timestamptz[], bigint[], bigint[], bigint[], bigint[], bigint[], text[],
        text[]),
    {{p}}outbox_settle(smallint, tid[], text[], timestamptz[], bigint[], bigint[], bigint[], bigint[], bigint[], text[],
        text[], uuid[], timestamptz),
    {{p}}outbox_breaker_store(smallint, bigint, timestamptz, bigint, bigint, timestamptz, bigint, timestamptz,
        timestamptz, boolean, text, text, timestamptz, boolean),
    {{p}}outbox_worker_beat(text, text, bigint, bigint, bigint, bigint, bigint, bigint, text),
    {{p}}outbox_only_refused(text);
