-- An event of an erased person can never reach a handler that requires the full payload. Its dead letter records that, and is resolved at once. The rule is
-- a trigger so that it holds for every kind of consumer. The text is TRILHA_ERASED_REFUSAL.
CREATE OR REPLACE FUNCTION core.resolve_erased_letter() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.status := 'resolved';
    NEW.resolvido_em := clock_timestamp();
    RETURN NEW;
END
$$;
