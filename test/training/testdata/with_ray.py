import os
import socket
import time

import ray

ray.init()
gpus = int(os.environ["NNODES"]) * int(os.environ["NPROC_PER_NODE"])
while len(ray.nodes()) < int(os.environ["NNODES"]):
    time.sleep(0.2)


@ray.remote(num_cpus=0)
def work(rank):
    assert "WORLD_SIZE" not in os.environ
    return rank + 1, socket.gethostname()


# Ray cannot see the simulated GPUs, so the tasks name their hosts.
hosts = ["node:" + node["NodeManagerAddress"] for node in ray.nodes()]
results = ray.get([work.options(resources={hosts[rank % len(hosts)]: 1}).remote(rank) for rank in range(gpus)])
print("sum", sum(n for n, _ in results), "on", len({host for _, host in results}), "hosts")
