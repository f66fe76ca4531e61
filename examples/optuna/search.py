"""Add trials to the study in a journal file, which other workers may use at the same time."""

import argparse
import os
import signal

import optuna
import torch
from optuna.storages.journal import JournalFileBackend, JournalStorage
from torch import nn

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("journal")
parser.add_argument("--worker", type=int, default=1)
parser.add_argument("--trials", type=int, default=10)
args = parser.parse_args()

# Every container with a GPU has this file. torch.cuda.is_available() would hide that the GPU does not work.
device = "cuda" if os.path.exists("/dev/nvidiactl") else "cpu"
torch.manual_seed(0)
x = torch.rand(512, 1).to(device) * 6 - 3
y = torch.sin(2 * x)


def objective(trial):
    trial.set_user_attr("worker", args.worker)
    width = trial.suggest_int("width", 8, 64, log=True)
    lr = trial.suggest_float("lr", 1e-3, 1e-1, log=True)

    model = nn.Sequential(nn.Linear(1, width), nn.Tanh(), nn.Linear(width, 1)).to(device)
    optimizer = torch.optim.Adam(model.parameters(), lr=lr)
    for _ in range(150):
        optimizer.zero_grad()
        nn.functional.mse_loss(model(x[:384]), y[:384]).backward()
        optimizer.step()

    return nn.functional.mse_loss(model(x[384:]), y[384:]).item()


# Treat a preemption like Ctrl-C. Optuna then marks the trial as failed, which would otherwise stay "running" for ever.
signal.signal(signal.SIGTERM, signal.default_int_handler)

storage = JournalStorage(JournalFileBackend(args.journal))
study = optuna.create_study(study_name="sine", storage=storage, load_if_exists=True)
study.optimize(objective, n_trials=args.trials)
