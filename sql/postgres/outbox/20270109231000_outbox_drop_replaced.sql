-- Drops the routines that only the processes of release 0.7.0 call. It locks no table.
-- It follows the generated migration, because until then outbox_report_transaction names outbox_try_lease.
DROP FUNCTION {{p}}outbox_throttled_tenants(smallint, bigint, boolean, timestamptz, timestamptz),
    {{p}}outbox_attempt_causes(uuid),
    {{p}}outbox_blocked_causes(text, bigint, boolean),
    {{p}}outbox_blocked_groups(text, bigint),
    {{p}}outbox_lane_causes(text, text, text, text, timestamptz, bigint, bigint, text),
    {{p}}outbox_claim_granted(smallint, text, jsonb, bigint, bigint, timestamptz, timestamptz, bigint, bigint, boolean),
    {{p}}outbox_claim_lanes(smallint, text, text, bigint, bigint, bigint, text[], timestamptz[], timestamptz[],
        timestamptz, timestamptz, bigint, bigint, text[], bigint[], boolean),
    {{p}}outbox_is_served(text),
    {{p}}outbox_numbering(bigint[]),
    {{p}}outbox_crashes_allowed(text),
    {{p}}outbox_suspects_apart(tid[], text),
    {{p}}outbox_handler_places_put(jsonb),
    {{p}}outbox_waiting_only_at(text, text, text, boolean),
    {{p}}outbox_lease_new_lane(text, uuid, text, bigint),
    {{p}}outbox_try_lease(text, uuid, text, bigint),
    {{p}}outbox_operate(uuid, text, boolean, text, text, text, boolean),
    {{p}}outbox_message_search(uuid, uuid, bigint, text, text, text, text, uuid, text, text, bigint, bigint, jsonb,
        bigint, bigint),
    {{p}}outbox_tenant_backlogs(text, bigint);
-- Only other routines called it, and they now pass their caller's addresses.
DROP FUNCTION {{p}}outbox_inherited_until();
