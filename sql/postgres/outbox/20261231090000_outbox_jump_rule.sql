-- How sequence numbers jump when the database's identity changes. The last row is in force; without one, they jump to the clock.
CREATE TABLE {{p}}outbox_jump_rule (
    id              bigint      NOT NULL, -- the largest plus one: a sequence would not survive logical replication
    at              timestamptz NOT NULL DEFAULT clock_timestamp(),
    distance        bigint,               -- how far they jump; NULL: to the clock
    announced_until timestamptz,          -- until then they do not jump by themselves
    user_name       text        NOT NULL,
    reason          text        NOT NULL,
    CONSTRAINT outbox_jump_rule_pkey PRIMARY KEY (id),
    CONSTRAINT outbox_jump_rule_distance CHECK (distance > 0)
);

-- Start with the rule that the log and the other outboxes have in common: the longest distance and the shortest announcement.
-- Tables of other owners are left out, so that no other role decides for this outbox.
DO $inherit$
DECLARE
    others CONSTANT text := (
        SELECT string_agg(format('SELECT r.* FROM (SELECT) part LEFT JOIN (SELECT distance, announced_until FROM %I.%I ORDER BY id DESC LIMIT 1) r ON true',
            n.nspname, c.relname), ' UNION ALL ')
        FROM pg_class own JOIN pg_class c ON c.relowner = own.relowner AND c.oid <> own.oid JOIN pg_namespace n ON n.oid = c.relnamespace
        WHERE own.oid = '{{p}}outbox_jump_rule'::regclass AND c.relkind = 'r' AND has_schema_privilege(n.oid, 'USAGE')
            AND (c.relname = 'outbox_jump_rule' OR (c.relname = 'jump_rule' AND n.nspname = 'core')));
    common record;
BEGIN
    IF others IS NULL THEN RETURN; END IF;
    EXECUTE format('SELECT CASE WHEN count(distance) = count(*) THEN max(distance) END AS distance,
        CASE WHEN count(announced_until) = count(*) THEN min(announced_until) END AS announced_until FROM (%s) o', others) INTO common;
    IF common.distance IS NOT NULL OR common.announced_until > clock_timestamp() THEN
        INSERT INTO {{p}}outbox_jump_rule (id, distance, announced_until, user_name, reason)
        VALUES (1, common.distance, common.announced_until, session_user, 'inherited at installation');
    END IF;
END
$inherit$;
