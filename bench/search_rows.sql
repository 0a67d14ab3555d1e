-- Fills an empty log with :events events for bench/search: four for each demanda_id, one in each status.
-- The secondary indexes are built afterwards, which is several times faster.
SET maintenance_work_mem = '1GB';
SET max_parallel_maintenance_workers = 0;
BEGIN;
CREATE TEMP TABLE definitions AS SELECT pg_get_indexdef(indexrelid) AS definition, indexrelid::regclass::text AS name
FROM pg_index WHERE indrelid = 'core.event_log'::regclass AND NOT indisunique;
SELECT 'DROP INDEX ' || name FROM definitions \gexec
INSERT INTO core.event_log (event_id, tipo, origem, correlacao_id, payload)
SELECT lpad(to_hex(n), 32, '0')::uuid, 'demanda.alterada', 'D-1', lpad(to_hex(n / 4), 32, '0')::uuid,
    jsonb_build_object('demanda_id', 'd-' || n / 4, 'status', (ARRAY['recebida', 'triada', 'atendida', 'fechada'])[n % 4 + 1], 'prioridade', n / 4 % 5)
FROM (SELECT generate_series(0, :events - 1)) AS series (n);
SELECT definition FROM definitions \gexec
COMMIT;
VACUUM ANALYZE core.event_log;
