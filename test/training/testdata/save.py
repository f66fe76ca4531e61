"""save.py SECONDS…: at SIGTERM, each rank takes its seconds to save. One with 0 exits at once, with an error."""
import os
import signal
import sys
import time

rank = int(os.environ.get("OMPI_COMM_WORLD_RANK") or os.environ.get("RANK", 0))
seconds = int(sys.argv[1 + rank])
heard = []
signal.signal(signal.SIGTERM, lambda *_: heard.append(1))
loader = os.fork()
while loader == 0:
    time.sleep(0.2)
    if heard:
        os._exit(0)
if "OMPI_COMM_WORLD_RANK" in os.environ:
    from mpi4py import MPI  # noqa: F401
print("training\n", end="", flush=True)
while not heard:
    time.sleep(0.1)
time.sleep(seconds)
has_loader = os.waitpid(loader, os.WNOHANG) == (0, 0)
os.kill(loader, signal.SIGKILL)
if seconds == 0:
    sys.exit(143)
print(f"saved after {len(heard)} signal, loader {has_loader}", flush=True)
