import sys
import time

import torch
import torch.distributed as dist

dist.init_process_group("gloo")
total = torch.tensor([dist.get_rank() + 1])
dist.all_reduce(total)
print(f"sum {total.item()}\n", end="")  # in one write, beside other processes
if "--stay" in sys.argv:
    time.sleep(3600)
dist.destroy_process_group()
