-- Whether tenant_quota is the default, which each thread of the worker has for itself. Otherwise it counts the lanes of all workers.
ALTER TABLE {{p}}outbox_worker ADD COLUMN quota_per_thread INTEGER;
