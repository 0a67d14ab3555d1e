-- Changes take turns until their commit, and each sees those before it; one with an older snapshot fails, as it must, at the row that all of them change.
-- Producers wait for nobody here. Cost: the patterns, times those among them that end in *.
CREATE OR REPLACE FUNCTION {{p}}outbox_routing_renew() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    LOCK TABLE {{p}}outbox_routing IN SHARE ROW EXCLUSIVE MODE;
    UPDATE {{p}}outbox_routing r SET destinations = r.destinations WHERE r.lowest = '';
    WITH pattern AS MATERIALIZED ( -- a path is a route to NULL
        SELECT (right(x.type_pattern, 1) = '*') AS is_open, CASE WHEN right(x.type_pattern, 1) = '*' THEN left(x.type_pattern, -1) ELSE x.type_pattern END AS beginning,
            x.destination
        FROM (SELECT r.type_pattern, r.destination FROM {{p}}outbox_route r UNION ALL SELECT h.type_pattern, NULL FROM {{p}}outbox_path h) x),
    border AS MATERIALIZED (
        SELECT '' AS lowest UNION SELECT p.beginning FROM pattern p
        UNION SELECT CASE WHEN p.is_open THEN {{p}}outbox_text_behind(p.beginning) ELSE p.beginning || chr(1) END FROM pattern p),
    fresh AS MATERIALIZED (
        SELECT b.lowest, CASE WHEN bool_and(m.destination IS NOT NULL) THEN bit_or(1::bigint << m.destination) END AS destinations
        FROM border b LEFT JOIN (
            SELECT e.lowest, p.destination FROM border e JOIN pattern p ON p.beginning = e.lowest WHERE NOT p.is_open
            UNION ALL SELECT e.lowest, p.destination FROM border e JOIN pattern p ON starts_with(e.lowest, p.beginning) WHERE p.is_open) m ON m.lowest = b.lowest
        WHERE b.lowest IS NOT NULL GROUP BY b.lowest),
    gone AS (DELETE FROM {{p}}outbox_routing r WHERE NOT EXISTS (SELECT FROM fresh f WHERE f.lowest = r.lowest))
    INSERT INTO {{p}}outbox_routing AS r (lowest, destinations) SELECT f.lowest, f.destinations FROM fresh f
    ON CONFLICT (lowest) DO UPDATE SET destinations = EXCLUDED.destinations WHERE r.destinations IS DISTINCT FROM EXCLUDED.destinations;
    RETURN NULL;
END
$$;
