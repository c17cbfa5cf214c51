"""Real runs on `web_shop`, as Add test starts them. The prefix `fixed-` names a run on the fixed application.

| name | fault |
| cut, long-cut | calls from shop to redis cut off, for 10 s and 35 s |
| kill, slow | on postgres; on redis in the fixed shop |
| data | the leader of redis killed, with a workload |
| nginx | calls from nginx to shop cut off |
| haproxy-kill, haproxy-pause | on one of two web servers behind HAProxy, without and with the advised settings |
| failover-crash, -cut, -freeze, -switchover | on the leader of Patroni behind HAProxy, under Kinto instead of the shop |
"""

import json
import lzma
from functools import cache
from pathlib import Path
from typing import Any

from engine.assessment.runs import RunRecord
from engine.experiment import Experiment
from engine.judge.result import Result
from engine.target import Target


@cache
def _documents() -> dict[str, Any]:
    return json.loads(lzma.decompress(Path(__file__).with_suffix(".json.xz").read_bytes()))


def record(name: str, **parts: Any) -> RunRecord:
    """`parts` replace those of the experiment."""
    run = _documents()[name]
    experiment = Experiment.from_dict(run["experiment"] | parts)
    services = [Target.from_dict(service) for service in run["services"]]
    return RunRecord(name, Result.from_dict(run["result"]), experiment, services, "7")
