-- Only the archiver of release 0.7.0 read these tables.
DROP TABLE core_archive_clearance;
DROP TABLE core_expiry_clearance;
