"""The log forgets what is old. The outbox's purges are in operators.py."""
import json

import clock
import properties
from model import LOG, PLACED, TENANTS, new_id, require
from operations import archive
from operations.operators import works
from registry import hook, operation
from stores import literal

OLD_MONTHS = {"2024-05-01T10:00:00.00Z": 1714557600000, "2024-06-01T10:00:00.00Z": 1717236000000}


@hook("open")
def store_old_events(world):
    """Plain SQL is the only way to store an event in the past."""
    for time, milliseconds in OLD_MONTHS.items() if "old-events" in world.setup.options else ():
        for tenant in TENANTS * 2:
            item = world.model.new(PLACED, tenant, id=new_id(milliseconds))
            row = {"event_id": item.id, "tipo": item.type, "origem": "app", "tenant_id": tenant, "payload": json.dumps(item.payload()),
                   "aggregate_type": "cart", "aggregate_key": item.key, "criado_em": time, "timestamp": time}
            [(sequence,)] = world.store.sql(f"INSERT INTO {{core}}event_log ({', '.join(row)}) VALUES ({', '.join(map(literal, row.values()))}) "
                                            "RETURNING sequence_number")
            world.model.commit(item)
            item.sequence = int(sequence)
            world.model.done[LOG].add(item)


@operation(when=works, options=("old-events",), needs=("archive", "publish_again"), weight=1.5, maintenance=True)
def expire_ids(world):
    """Archives, and deletes the keys of the archived events that are older than 30 days."""
    archive.archive(world)
    archive.run_or_meet_obstacle(world, "archive", "run", "--before", "2100-01-01", "--ids", "30d", "--yes")


@operation(when=works, needs=("handler_fails", "reprocess"))
def purge_dead_letters(world):
    """Deletes the resolved and dismissed dead letters. The open ones must stay."""
    resolved = {row["id"] for row in properties.note_dead_letters(world) if row["status"] == "resolved"}
    cursors = {(row["colonia"], row["tipo"]): int(row["last_sequence"]) for row in world.read("consumers", "list")}
    clock.age_resolved_dead_letters(world)
    world.run("dlq", "purge", "--resolved", "90d", "--yes")
    kept = [row for row in properties.note_dead_letters(world) if row["id"] in resolved and row["status"] == "resolved"
            and int(row["sequence_number"]) <= cursors.get((row["colonia"], row["tipo"]), 0)]
    require(not kept or world.services, 0, "`trilha dlq purge` keeps a resolved dead letter that its cursor has passed", kept)
