-- A message's status at each destination, and the texts that may quote its payload. No locks. Index: those on message_id, and the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_message(p_search uuid, p_message uuid) RETURNS TABLE (kind text, destination text, content text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    SELECT 'delivery', v.destination, v.status FROM {{p}}producer_outbox v WHERE v.message_id = p_message
    UNION ALL
    SELECT x.kind, d.name, x.content FROM {{p}}outbox_message m CROSS JOIN LATERAL (
        SELECT 'attempt', a.destination, a.error_text FROM {{p}}outbox_attempt a WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
        UNION SELECT 'attempt', w.destination, nullif(w.body, '') FROM {{p}}outbox_answer w
            WHERE w.aggregate_id = m.aggregate_id AND w.aggregate_sequence = m.aggregate_sequence
        UNION SELECT 'receipt', f.destination, f.note FROM {{p}}outbox_receipt f WHERE f.message_id = m.message_id AND f.source <> 'correction'
        UNION SELECT 'receipt', o.destination, nullif(o.reconciliation, '[removed]') FROM {{p}}outbox_operation o WHERE o.aggregate_id = m.aggregate_id
            AND o.aggregate_sequence = m.aggregate_sequence AND o.action = 'trilha.outbox-message.discarded') x (kind, destination, content)
    JOIN {{p}}outbox_destination d ON d.destination = x.destination WHERE m.message_id = p_message AND x.content IS NOT NULL
$$;
