-- A subscription copies outbox_routing like any other table, so its initial copy of the routes must not fill that table too.
-- A replication worker has no client query. A session that sets session_replication_role by hand still renews the routing.
CREATE OR REPLACE TRIGGER outbox_route_renews AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON {{p}}outbox_route FOR EACH STATEMENT
    WHEN (pg_catalog.current_setting('session_replication_role') <> 'replica' OR pg_catalog.current_query() IS NOT NULL)
    EXECUTE FUNCTION {{p}}outbox_routing_renew();
ALTER TABLE {{p}}outbox_route ENABLE ALWAYS TRIGGER outbox_route_renews;

CREATE OR REPLACE TRIGGER outbox_path_renews AFTER INSERT OR UPDATE OF type_pattern OR DELETE OR TRUNCATE ON {{p}}outbox_path FOR EACH STATEMENT
    WHEN (pg_catalog.current_setting('session_replication_role') <> 'replica' OR pg_catalog.current_query() IS NOT NULL)
    EXECUTE FUNCTION {{p}}outbox_routing_renew();
ALTER TABLE {{p}}outbox_path ENABLE ALWAYS TRIGGER outbox_path_renews;
