import os

import torch
from accelerate import Accelerator

accelerator = Accelerator(cpu=os.environ["NPROC_PER_NODE"] != "1")  # the GPUs are simulated
total = accelerator.reduce(torch.tensor([accelerator.process_index + 1]), "sum")
print(f"sum {total.item()}\n", end="")
accelerator.end_training()
