-- More error texts that Trilha writes itself. The ids put them before the rule that hides all others. A transport may well choose the last two codes too.
INSERT INTO {{p}}outbox_public_cause (id, code_pattern, text_pattern) VALUES
    (-1, 'OUTPUT_FAILED', '*'),
    (-2, 'OUTBOX_NOT_INSTALLED', '*'),
    (-3, 'STORE_FILE_MISSING', '*'),
    (-4, 'STORE_FOLDER_MISSING', '*'),
    (-5, 'STORE_NEWER', '*'),
    (-6, 'ASYNC_CLOSED', '*'),
    (-7, 'THREAD_FAILED', '*'),
    (-8, 'REACTION_BATCH', '*'),
    (-9, 'REACTION_RESULT', '*'),
    (-10, 'SEND_FAILED', 'the transport gave no reason (*)'),
    (-11, 'MAPPING_REFUSED', 'the mapper refused the message (*) and gave no reason');
