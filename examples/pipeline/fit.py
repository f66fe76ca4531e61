"""Train on all folds but one, and measure the accuracy on that one."""

import json
import os
import sys
from pathlib import Path

import numpy as np
import torch
from torch import nn

data, out, fold = Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3])

# Every container with a GPU has this file. torch.cuda.is_available() would hide that the GPU does not work.
device = "cuda" if os.path.exists("/dev/nvidiactl") else "cpu"

points = np.load(data / "points.npz")
x, y, held_out = (torch.tensor(a, device=device) for a in (points["x"], points["y"], points["fold"] == fold))

torch.manual_seed(0)
model = nn.Sequential(nn.Linear(2, 32), nn.ReLU(), nn.Linear(32, 2)).to(device)
optimizer = torch.optim.Adam(model.parameters(), lr=0.03)
for _ in range(200):
    optimizer.zero_grad()
    nn.functional.cross_entropy(model(x[~held_out]), y[~held_out]).backward()
    optimizer.step()

acc = (model(x[held_out]).argmax(1) == y[held_out]).float().mean().item()
metrics = json.dumps({"acc": round(acc, 4)})

out.mkdir(exist_ok=True)
torch.save(model.cpu().state_dict(), out / "model.pt")
(out / "metrics.json").write_text(metrics)
print(metrics)
