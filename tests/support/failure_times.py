"""Statements that move the times which the relay stores about failures. They name an outbox's tables as {p}NAME."""
NOW_US = "CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER) * 1000"
# In the order in which a worker locks them, and by PostgreSQL's names.
TIMES = {"outbox_breaker": ("failing_since", "opened_at", "probe_at", "retry_at"),
         "outbox_breaker_hold": ("failing_since", "probed_at"),
         "outbox_tenant_breaker": ("failing_since", "opened_at", "probe_at", "retry_at", "throttled_until", "slow_until", "served_at"),
         "outbox_lane": ("failed_at", "failing_since")}


def update(is_sqlite: bool, table: str, changes: list[str], condition: str) -> str:
    """Raises a breaker's version. Skips locked lanes and tenants, so that it cannot deadlock with a worker."""
    versions = {"outbox_breaker": ["version = version + 1"],
                "outbox_tenant_breaker": ["changed_us = changed_us + 1" if is_sqlite else "changed_at = changed_at + interval '1 us'"]}
    if not is_sqlite and table in ("outbox_tenant_breaker", "outbox_lane"):
        condition = f"ctid = ANY (ARRAY(SELECT ctid FROM {{p}}{table} WHERE {condition} FOR UPDATE SKIP LOCKED))"
    return f"UPDATE {{p}}{table} SET {', '.join(changes + versions.get(table, []))} WHERE {condition}"


def age(is_sqlite: bool, hours: int) -> list[str]:
    """Run them in one transaction: a hold applies only while its `failing_since` equals its breaker's."""
    span = str(hours * 3600 * 10**6) if is_sqlite else f"interval '{hours} hours'"
    statements = []
    for table, names in TIMES.items():
        columns = [name.removesuffix("_at") + "_us" if is_sqlite else name for name in names]
        statements.append(update(is_sqlite, table, [f"{each} = {each} - {span}" for each in columns], f"coalesce({', '.join(columns)}) IS NOT NULL"))
    return statements


def end_tenant_pauses(is_sqlite: bool) -> str:
    """Makes each tenant's probe due, even if its receiver asked for a longer wait."""
    probe, retry, now = ("probe_us", "retry_us", NOW_US) if is_sqlite else ("probe_at", "retry_at", "now()")
    return update(is_sqlite, "outbox_tenant_breaker", [f"{probe} = {now}", f"{retry} = CASE WHEN {retry} > {now} THEN {now} ELSE {retry} END"],
                  f"{probe} > {now}")
