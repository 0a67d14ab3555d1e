"""What operators do on purpose."""
from model import PEOPLE, TENANTS
from registry import operation


@operation(since="0.2.0", weight=0.7, person=PEOPLE, tenant=TENANTS)
def erase(world, person, tenant):
    """Erases a person."""
    world.run("subject", "erase", person, "--tenant", tenant, "--reason", "request", "--yes", *(("--force",) if world.has("0.3.0") else ()))
    world.model.erase(person, tenant)
