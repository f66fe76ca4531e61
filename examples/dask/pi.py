"""Estimate pi from random points, on all workers of a Dask cluster."""

import json
import os
import socket
from collections import Counter

import numpy as np
from dask.distributed import Client

TASKS, POINTS = 40, 1_000_000


def count_hits(seed):
    x, y = np.random.default_rng(seed).random((2, POINTS))
    return socket.gethostname(), int((x * x + y * y < 1).sum())


if __name__ == "__main__":
    with Client() as client:
        client.wait_for_workers(int(os.environ.get("NNODES", 1)), timeout=300)
        members, hits = zip(*client.gather(client.map(count_hits, range(TASKS))))

    for member, tasks in sorted(Counter(members).items()):
        print(f"{member} ran {tasks} tasks")
    print(json.dumps({"pi": 4 * sum(hits) / (TASKS * POINTS)}))
