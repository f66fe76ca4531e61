import os

from mpi4py import MPI

world = MPI.COMM_WORLD
local = world.Split_type(MPI.COMM_TYPE_SHARED)
told = [int(os.environ[name]) for name in ("RANK", "WORLD_SIZE", "LOCAL_RANK")]
assert told == [world.rank, world.size, local.rank], told
assert os.sched_getaffinity(0) == os.sched_getaffinity(1), "bound to some of the member's cores"
print(f"sum {world.allreduce(world.rank + 1)}\n", end="")
