-- outbox_operation (kind 0) and outbox_upkeep (kind 1) below the two ids, merged newest first. The running minimum keeps each table in the order of its
-- ids even where their times disagree, so that pages neither skip nor repeat a row.
CREATE OR REPLACE FUNCTION {{p}}outbox_trail(p_operation bigint, p_upkeep bigint, p_limit bigint, p_message uuid)
    RETURNS TABLE (kind bigint, id bigint, at timestamptz, action text, user_name text, reason text, message_id uuid, destination text,
        reconciliation text, subject text, row_count bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_custom_plan AS $$
BEGIN
    RETURN QUERY SELECT x.* FROM (
        (SELECT 0::bigint AS kind, o.id, o.at, o.action, o.user_name, o.reason, o.message_id,
            {{p}}outbox_destination_name(o.destination, o.at), o.reconciliation, NULL::text, NULL::bigint
        FROM {{p}}outbox_operation o WHERE o.id < p_operation AND (p_message IS NULL OR o.message_id = p_message) ORDER BY o.id DESC LIMIT p_limit)
        UNION ALL
        (SELECT 1, u.id, u.at, u.action, u.user_name, u.reason, NULL, NULL, NULL, u.subject, u.row_count
        FROM {{p}}outbox_upkeep u WHERE u.id < p_upkeep AND p_message IS NULL ORDER BY u.id DESC LIMIT p_limit)) x
    ORDER BY min(x.at) OVER (PARTITION BY x.kind ORDER BY x.id DESC) DESC, x.kind, x.id DESC LIMIT p_limit;
END
$$;
