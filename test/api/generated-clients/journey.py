"""Uses the client that openapi-python-client generates, for clients.test.ts."""

import json
import os
import uuid
from http import HTTPStatus
from typing import Any

from quorumshift import AuthenticatedClient
from quorumshift.api.clusters import get_cluster
from quorumshift.api.fleets import get_fleet, throttle_fleet
from quorumshift.api.inventory import get_inventory, put_inventory
from quorumshift.api.migrations import get_migration
from quorumshift.api.schedules import get_schedule, list_schedules, put_schedule
from quorumshift.models import PutScheduleInput, StoredInventoryInput, ThrottleFleetBody
from quorumshift.types import Response

client = AuthenticatedClient(os.environ["QUORUMSHIFT_API"], os.environ["QUORUMSHIFT_API_TOKEN"])


def change() -> dict[str, Any]:
    return {"client": client, "idempotency_key": str(uuid.uuid4()), "prefer": "wait=60"}


def must(response: Response[Any]) -> Any:
    assert response.status_code < HTTPStatus.MULTIPLE_CHOICES, response.content
    return response.parsed


policy = {"target": "sqlite://{path}-2", "soakSeconds": "2h", "replica": {"probeFailures": 0}}
new = PutScheduleInput.from_dict({"fleet": "g", "when": {"cron": ["0 4 29 feb *"]}, "policy": policy})
must(put_schedule.sync_detailed("python", body=new, if_none_match="*", **change()))
second = put_schedule.sync_detailed("python", body=new, if_none_match="*", **change())
schedule = must(get_schedule.sync_detailed("python", client=client))
same = PutScheduleInput.from_dict(schedule.to_dict())
put = must(put_schedule.sync_detailed("python", body=same, **change()))

inventory = must(get_inventory.sync_detailed(client=client))
must(put_inventory.sync_detailed(body=StoredInventoryInput.from_dict(inventory.to_dict()), **change()))
must(throttle_fleet.sync_detailed("f", body=ThrottleFleetBody(6_000_000_000), **change()))
must(list_schedules.sync_detailed(client=client))
assert must(get_cluster.sync_detailed("a", client=client)).status.members

read = {
    "soakSeconds": schedule.policy.soak_seconds,
    "changed": put.result.changed,
    "secondCreation": second.status_code,
    "startedMs": must(get_fleet.sync_detailed("f", client=client)).status.started_ms,
    "phase": must(get_migration.sync_detailed("a", "n2", client=client)).status.phase,
}
print(json.dumps(read))
