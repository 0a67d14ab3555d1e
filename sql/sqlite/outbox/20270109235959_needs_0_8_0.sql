-- Changes nothing. Its name records the oldest release that may use the database after the migrations before it.
SELECT 1 WHERE false;
