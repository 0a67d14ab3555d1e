-- An event of an erased person can never reach a handler that requires the full payload. Its dead letter records that, and is resolved at once. The rule is
-- a trigger so that it holds for every kind of consumer, and for a running older program. The text is TRILHA_ERASED_REFUSAL.
CREATE TRIGGER core_dead_letter_queue_resolve_erased AFTER UPDATE ON core_dead_letter_queue
WHEN NEW.status IN ('pendente', 'failed_permanent') AND NEW.mensagem_erro = 'the handler requires the full payload, and a data subject of this event was erased [SUBJECT_ERASED]'
BEGIN
    UPDATE core_dead_letter_queue SET status = 'resolved', resolvido_em = substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z' WHERE id = NEW.id;
END;
CREATE TRIGGER core_dead_letter_queue_insert_erased AFTER INSERT ON core_dead_letter_queue WHEN NEW.mensagem_erro GLOB '*SUBJECT_ERASED]'
BEGIN
    UPDATE core_dead_letter_queue SET status = status WHERE id = NEW.id;
END;

UPDATE core_dead_letter_queue SET status = status WHERE status IN ('pendente', 'failed_permanent') AND mensagem_erro GLOB '*SUBJECT_ERASED]';
