"""loader.py KIND WORKERS GPU trains for ever on the simulated GPU with that index, with a real DataLoader that KIND slows down."""
import ctypes
import mmap
import os
import sys
import threading
import time

import torch

kind, workers, gpu = sys.argv[1], int(sys.argv[2]), sys.argv[3]
STEP = 0.2 if kind == "good" else 0.02  # seconds of the GPU for a batch. The wait sleeps, where CUDA's would spin
BLOCK = 1 << 16
worked = 0.0


def tell_driver():
    """The lab's driver reads a process's GPU, memory and utilization from the name of its descriptor 900."""
    while True:
        before, began = worked, time.monotonic()
        time.sleep(2)
        percent = min(100, round(100 * (worked - before) / (time.monotonic() - began)))
        file = ctypes.CDLL(None).memfd_create(f"cuda {gpu} -1 500 {percent}".encode(), 0)
        os.dup2(file, 900)
        os.close(file)


class Samples:
    def __len__(self):
        return 10**7

    def __getitem__(self, index):
        if kind == "decode":
            began = time.thread_time()
            while time.thread_time() - began < 0.02:
                torch.rand(64, 64).sum()
        elif kind == "disk":
            file = os.open("/samples", os.O_RDONLY | os.O_DIRECT)
            os.preadv(file, [mmap.mmap(-1, BLOCK)], index % 16 * BLOCK)
            os.close(file)
        elif kind == "remote":
            time.sleep(0.1)
        return torch.zeros(8)


torch.set_num_threads(1)
if kind == "disk":
    with open("/samples", "wb") as samples:
        samples.write(os.urandom(16 * BLOCK))
        os.fsync(samples.fileno())

batches = iter(torch.utils.data.DataLoader(Samples(), batch_size=4, num_workers=workers))
threading.Thread(target=tell_driver, daemon=True).start()  # after the workers have forked
for step, batch in enumerate(batches):
    time.sleep(STEP)
    worked += STEP
    print(f"\rstep {step}", end="", file=sys.stderr, flush=True)
