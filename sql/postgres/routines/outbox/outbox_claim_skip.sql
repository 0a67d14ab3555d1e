-- Skips a stretch of paused or throttled tenants, at a third of the cost of visiting each. It begins at p_from, which is one of them, and ends before the
-- next other tenant that has a lane, before p_before, or after p_limit. Returns the last one, and how many follow p_from. p_before may be NULL.
-- No locks. Indexes: the primary keys, and one descent of outbox_lane_due between two tenants. The caller has set the search path and the planner's settings.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_skip(p_destination smallint, p_from text, p_before text, p_limit bigint, p_at timestamptz,
    OUT last_tenant text, OUT skipped bigint) LANGUAGE plpgsql AS $$
BEGIN
    SELECT g.tenant_id, g.place - 1 INTO last_tenant, skipped
    FROM (SELECT c.tenant_id, row_number() OVER in_order AS place, lead(c.tenant_id) OVER in_order AS next_id, lead(c.is_barred) OVER in_order AS goes_on
        FROM ((SELECT b.tenant_id, b.throttled_until > p_at AS is_barred FROM {{p}}outbox_tenant_breaker b
                WHERE b.destination = p_destination AND b.tenant_id >= p_from COLLATE "C" ORDER BY b.tenant_id)
            UNION ALL (SELECT p.tenant_id, true FROM {{p}}outbox_tenant_pause p
                WHERE p.destination = p_destination AND p.tenant_id >= p_from COLLATE "C" ORDER BY p.tenant_id)) c
        WINDOW in_order AS (ORDER BY c.tenant_id ROWS CURRENT ROW)) g
    WHERE g.goes_on IS NOT TRUE OR g.place > p_limit OR g.next_id >= p_before COLLATE "C" OR EXISTS (SELECT FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > g.tenant_id AND l.tenant_id < g.next_id OFFSET 0)
    LIMIT 1;
END
$$;
