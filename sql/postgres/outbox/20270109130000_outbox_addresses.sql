-- The facts that tell a copy from its original. It scans only the small table of restore steps.

-- The addresses by which delivering processes have reached the database, and the run of the server that each reached
-- last. A loaded dump or a copy of a template has another database_id, and so starts without addresses.
CREATE TABLE {{p}}outbox_known_address (
    database_id oid NOT NULL,
    address text COLLATE "C" NOT NULL,
    server_started_at timestamptz NOT NULL,
    PRIMARY KEY (database_id, address)
);

-- The transaction that wrote a step's row. pg_upgrade keeps a row's xmin, and loading a dump gives it a new one.
CREATE TABLE {{p}}outbox_step_writer (
    step bigint NOT NULL,
    written_by text NOT NULL,
    PRIMARY KEY (step, written_by)
);
INSERT INTO {{p}}outbox_step_writer (step, written_by)
SELECT s.id, s.xmin::text
FROM {{p}}outbox_restore_step s
WHERE coalesce(
    {{p}}outbox_identity_difference({{p}}outbox_identity_known(), {{p}}outbox_restore_identity()), '') !~ 'system'
ORDER BY s.id DESC
LIMIT 1;
