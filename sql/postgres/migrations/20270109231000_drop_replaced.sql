-- Drops what only processes of release 0.7.0 used. It locks no table. It follows the generated migration, because
-- until then core.partition_variants would install the appends again.
DROP PROCEDURE core.event_append(uuid[], text[], text[], timestamptz[], text[], uuid[], jsonb[], text[], text[], text[],
        text[], bigint[], uuid[], text[], text[], text[], bigint, boolean, boolean, boolean),
    core.event_append_one(uuid, text, text, timestamptz, text, uuid, jsonb, text, text, text, text, bigint, uuid, text,
        text, text, bigint, boolean, boolean, boolean),
    core.event_append_one_sealed(uuid, text, text, timestamptz, text, uuid, jsonb, text, text, text, text, bigint, uuid,
        text, text, text, text, bigint, boolean, boolean, boolean),
    core.event_append_sealed(uuid[], text[], text[], timestamptz[], text[], uuid[], jsonb[], text[], text[], text[],
        text[], bigint[], uuid[], text[], text[], text[], text[], bigint, boolean, boolean, boolean);
DROP FUNCTION core.kafka_advance(text, text, text, bigint, bigint, bigint, bigint, bigint, bigint, boolean, boolean,
        uuid[], boolean),
    core.lease_set_retry(text, text, bigint, text, bigint, bigint, bigint);
