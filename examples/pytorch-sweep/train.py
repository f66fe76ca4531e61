"""Train a classifier, and resume from the last checkpoint if there is one."""

import argparse
import json
import os
import signal
import sys
from pathlib import Path

import numpy as np
import torch
from torch import nn
from torch.nn.functional import cross_entropy

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("data", type=Path)
parser.add_argument("out", type=Path)
parser.add_argument("--lr", type=float, default=1e-4)
parser.add_argument("--steps", type=int, default=40_000)
args = parser.parse_args()

# Every container with a GPU has this file. torch.cuda.is_available() would hide that the GPU does not work.
device = "cuda" if os.path.exists("/dev/nvidiactl") else "cpu"
checkpoint = args.out / "checkpoint.pt"
stopping = False


def stop(*_):
    # The signal may come in the middle of a step, so the loop does the saving.
    global stopping
    stopping = True


def load(name):
    arrays = np.load(args.data / name)
    return torch.tensor(arrays["x"]).float().to(device), torch.tensor(arrays["y"]).to(device)


def save(state):
    # The rename is atomic: a crash leaves the old checkpoint or the new one, never half of one.
    partial = checkpoint.with_suffix(".partial")
    with open(partial, "wb") as file:
        torch.save(state, file)
        file.flush()
        os.fsync(file.fileno())
    partial.replace(checkpoint)


signal.signal(signal.SIGTERM, stop)
args.out.mkdir(exist_ok=True)
x, y = load("train.npz")

torch.manual_seed(0)
model = nn.Sequential(nn.Linear(20, 64), nn.ReLU(), nn.Linear(64, 4)).to(device)
optimizer = torch.optim.Adam(model.parameters(), lr=args.lr)

# A member keeps its files when it is preempted or retried, even if it moves to another host.
step = 0
if checkpoint.exists():
    state = torch.load(checkpoint, map_location="cpu")
    model.load_state_dict(state["model"])
    optimizer.load_state_dict(state["optimizer"])
    torch.set_rng_state(state["rng"])
    step = state["step"]
print(f"starting at step {step} on {device}")

while step < args.steps:
    batch = torch.randint(len(x), (128,))
    optimizer.zero_grad()
    cross_entropy(model(x[batch]), y[batch]).backward()
    optimizer.step()
    step += 1

    # A host that crashes sends no signal, so save now and then too.
    must_exit = stopping
    if must_exit or step % 1000 == 0 or step == args.steps:
        save({"model": model.state_dict(), "optimizer": optimizer.state_dict(), "rng": torch.get_rng_state(), "step": step})
        print(f"saved step {step}")
    if must_exit:
        sys.exit(128 + signal.SIGTERM)  # not 0, because the work is not done

x, y = load("val.npz")
with torch.no_grad():
    logits = model(x)
loss, acc = cross_entropy(logits, y).item(), (logits.argmax(1) == y).float().mean().item()
print(json.dumps({"loss": round(loss, 4), "acc": round(acc, 4)}))
