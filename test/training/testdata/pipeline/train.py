"""Fits the weights to every shard. With --stay, it goes on slowly until /tmp/go exists."""
import itertools
import os
import sys
import time

import torch
from torch.utils.tensorboard import SummaryWriter

rate = float(sys.argv[1])
weights = torch.zeros(3, requires_grad=True)
with SummaryWriter("out") as board:
    for step in itertools.count():
        x, y = torch.load(f"/data/{step % 100}.pt")
        loss = torch.nn.functional.mse_loss(x @ weights, y)
        (gradient,) = torch.autograd.grad(loss, weights)
        weights.data -= rate * gradient
        board.add_scalar("loss", loss.item(), step)
        board.flush()
        if "--stay" in sys.argv and not os.path.exists("/tmp/go"):
            time.sleep(1)
        elif step >= 99:
            break
torch.save((rate, weights.data), "out/model.pt")
