"""Draws 40 MB of samples of the linear function whose weights are in /raw."""
import pathlib

import torch

torch.manual_seed(0)
weights = torch.tensor([float(w) for w in pathlib.Path("/raw/weights").read_text().split()])
pathlib.Path("out").mkdir(exist_ok=True)
for shard in range(100):
    x = torch.randn(25_000, len(weights))
    torch.save((x, x @ weights), f"out/{shard}.pt")
