# release: the data that 0.5.0 added: audit rows that belong to a tenant.
"""populate() follows format_four.populate(). It made the fixtures with 0.5.0."""


def audit(site, tenant, parcel):
    values = f"'{tenant}', 'parcel', '{parcel}', 'Updated', 'depot.parcel.labelled', 'ana', '{{\"copies\": 2}}'"
    site.execute(f"SELECT {{shipping}}outbox_tenant_audit_write({values})" if site.postgres else f"INSERT INTO core_tenant_audit_write VALUES ({values})",
                 role="producer")


def populate(site):
    audit(site, "acme", "8")
    audit(site, "globex", "9")


def use(site):
    """What a database of 0.5.0 must still do after the upgrade."""
    audit(site, "acme", "10")
    rows = site.query("SELECT t.tenant_id, a.entity_id FROM {core}audit_tenant t JOIN {core}audit_log a ON a.id = t.audit_id ORDER BY a.id")
    assert [(row["tenant_id"], row["entity_id"]) for row in rows] == [("acme", "8"), ("globex", "9"), ("acme", "10")], rows
