-- Call it in the effect's transaction with the receipt of the running delivery. It moves the cursors, finishes a concurrent call's event, or resolves
-- the dead letter that is being run again. Otherwise it raises 55000, so that the effect cannot commit either. Locks: those of the function that it calls.
CREATE OR REPLACE FUNCTION core.delivery_confirm(p_receipt text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    receipt CONSTANT jsonb := p_receipt::jsonb;
    colony CONSTANT text := receipt ->> 'colonia';
    lease_token CONSTANT bigint := receipt ->> 'token';
    earlier_writes CONSTANT bigint := receipt ->> 'writes';
    moved_types text[];
    moved_to bigint[];
    confirmed boolean;
BEGIN
    -- A handler that hangs after this call would hold the cursor's lock for ever.
    IF (receipt ->> 'timeout_ms')::bigint > 0 AND current_setting('idle_in_transaction_session_timeout') = '0' THEN
        PERFORM set_config('idle_in_transaction_session_timeout', least((receipt ->> 'timeout_ms')::bigint, 2147483647)::text, true);
    END IF;
    IF receipt ? 'dead_letter' THEN
        confirmed := core.dead_letter_settle((receipt ->> 'dead_letter')::bigint, lease_token, false, NULL, NULL, NULL, 0);
    ELSIF receipt ? 'topic' THEN
        confirmed := core.kafka_confirm(receipt);
    ELSIF receipt ? 'finish' THEN
        confirmed := core.event_finish(colony, receipt ->> 'grupo', lease_token, earlier_writes, receipt #>> '{finish,0}', (receipt #>> '{finish,1}')::bigint,
            (receipt #>> '{finish,2}')::uuid, (receipt #>> '{finish,3}')::bigint, receipt #>> '{finish,4}', (receipt #>> '{finish,5}')::bigint);
    ELSE
        SELECT array_agg(c.key ORDER BY c.value::bigint DESC), array_agg(c.value::bigint ORDER BY c.value::bigint DESC) INTO moved_types, moved_to
        FROM jsonb_each_text(receipt -> 'cursors') c;
        PERFORM 1 FROM core.consumer_lease l WHERE l.colonia = colony AND l.grupo = receipt ->> 'grupo' AND l.token = lease_token FOR KEY SHARE;
        PERFORM 1 FROM core.cursor_anchor a WHERE a.colonia = colony AND a.tipo = ANY (moved_types) FOR UPDATE;
        -- The delivery is over once its consumer has written again, or a cursor has passed its newest event.
        confirmed := NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = colony
            AND (a.token = lease_token AND a.writes > earlier_writes OR a.tipo = moved_types[1] AND a.last_sequence >= moved_to[1]));
        IF confirmed THEN
            confirmed := core.cursors_advance(colony, receipt ->> 'grupo', lease_token, moved_types, moved_to || earlier_writes,
                ARRAY(SELECT e.id::uuid FROM jsonb_array_elements_text(receipt -> 'events') WITH ORDINALITY e (id, n) ORDER BY e.n));
        END IF;
    END IF;
    IF confirmed IS NOT TRUE THEN
        RAISE EXCEPTION 'LEASE_LOST: this delivery is over, or its consumer lost the lease' USING ERRCODE = '55000',
            HINT = 'Roll back. Confirm each delivery once, within its time limit.';
    END IF;
    RETURN true;
END
$$;
