-- Ends the sleep of this outbox's workers when the transaction commits. For what operators do, never for an enqueue: transactions that notify commit one
-- after the other. Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_hint() RETURNS void LANGUAGE sql AS $$
    SELECT pg_notify('trilha_outbox', (parse_ident('{{p}}outbox_lane'))[1])
$$;
