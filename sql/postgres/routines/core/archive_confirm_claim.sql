-- Confirms a claim, and records its location for the parts in p_moved, an array of last sequence numbers. Returns false, and changes nothing, when another
-- archiver has recorded a third location since p_from was read, or when a part was added to the place that is being left. p_action: for the audit trail.
CREATE OR REPLACE FUNCTION core.archive_confirm_claim(p_token text, p_from text, p_moved jsonb, p_action text, p_user text) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    claim core.archive_claim;
    newest core.archive_claim;
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    SELECT c.* INTO claim FROM core.archive_claim c WHERE c.token = p_token;
    SELECT c.* INTO newest FROM core.archive_claim c WHERE c.confirmed IS NOT NULL ORDER BY c.confirmed DESC LIMIT 1;
    IF claim.token IS NULL OR newest.location NOT IN (p_from, claim.location)
        OR EXISTS (SELECT FROM core.archive_part p WHERE p.last_sequence > claim.last_sequence AND p.location <> claim.location) THEN
        RETURN false;
    END IF;
    UPDATE core.archive_claim c SET confirmed = coalesce(newest.confirmed, 0) + 1 WHERE c.token = p_token;
    -- An unconfirmed token must not lead back to the location that is being left. Elsewhere it belongs to an interrupted move, which may be repeated.
    DELETE FROM core.archive_claim c WHERE c.confirmed < newest.confirmed - 1000 OR (c.confirmed IS NULL AND c.location = p_from AND p_from <> claim.location);
    UPDATE core.archive_part p SET location = claim.location WHERE p.last_sequence IN (SELECT m::bigint FROM jsonb_array_elements_text(p_moved) m);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    SELECT 'archive-location', 'event-log', 'Updated', p_action, p_user,
        jsonb_strip_nulls(jsonb_build_object('location', claim.location, 'previous', nullif(p_from, ''))) WHERE p_action IS NOT NULL;
    RETURN true;
END
$$;
