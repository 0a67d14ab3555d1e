-- Answers the watcher's questions (src/store/watcher.h) at the positions p_questions of the other arrays. No row locks. The caller has pinned the plans.
-- Index: the log's by type and number, reprocess_request_unfinished_idx, consumer_pause_pkey, dead_letter_queue_status_colonia_idx.
CREATE OR REPLACE FUNCTION core.watcher_answers(p_questions integer[], p_kinds text[], p_names text[], p_groups text[], p_numbers bigint[])
    RETURNS TABLE (question integer, yes boolean, spent_us bigint) LANGUAGE plpgsql STABLE AS $$
DECLARE
    newest bigint;
    begun timestamptz;
BEGIN
    IF 'events' = ANY (p_kinds) THEN SELECT e.sequence_number INTO newest FROM core.newest_event() e; END IF;
    FOREACH question IN ARRAY p_questions LOOP
        begun := clock_timestamp();
        CASE p_kinds[question]
        WHEN 'events' THEN
            yes := (newest < p_numbers[question]) IS TRUE;
            IF newest > p_numbers[question] THEN yes := EXISTS (SELECT FROM core.events_of_type(p_names[question], p_numbers[question], 1)); END IF;
        WHEN 'request' THEN
            yes := EXISTS (SELECT FROM core.reprocess_request r WHERE r.colonia = p_names[question] AND r.grupo = p_groups[question]
                AND r.status IN ('open', 'taken') AND (r.status = 'open' OR r.token <> p_numbers[question]));
        WHEN 'pause' THEN yes := EXISTS (SELECT FROM core.consumer_pause p WHERE p.colonia = p_names[question]);
        WHEN 'retries' THEN yes := EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.status = 'retrying');
        END CASE;
        spent_us := date_part('epoch', clock_timestamp() - begun) * 1000000;
        RETURN NEXT;
    END LOOP;
END
$$;
