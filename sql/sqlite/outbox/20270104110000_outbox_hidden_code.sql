-- A hidden error text is stored with a code, and the library adds the command that reveals it.
UPDATE {{p}}outbox_public_cause
SET cause = replace(cause, ': run `trilha outbox show ID --answers --reason TEXT`', ' [ERROR_TEXT_HIDDEN]')
WHERE cause IS NOT NULL;
