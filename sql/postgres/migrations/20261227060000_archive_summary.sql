-- Which types, origins, tenants and days a file lacks, and how many events each origin has in it. A query skips or counts the file without reading it.
-- NULL: unknown. src/log/parquet/summary.c defines the text.
ALTER TABLE core.archive_part ADD COLUMN summary TEXT;
