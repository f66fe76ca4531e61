"""Fit a sine, and log the run to the server that MLFLOW_TRACKING_URI names."""

import json
import os
import signal
import sys

import mlflow
import torch
from torch import nn

lr = float(sys.argv[1])

# Every container with a GPU has this file. torch.cuda.is_available() would hide that the GPU does not work.
device = "cuda" if os.path.exists("/dev/nvidiactl") else "cpu"
x = torch.linspace(-3, 3, 256, device=device).unsqueeze(1)
y = torch.sin(2 * x)

torch.manual_seed(0)
model = nn.Sequential(nn.Linear(1, 32), nn.Tanh(), nn.Linear(32, 1)).to(device)
optimizer = torch.optim.Adam(model.parameters(), lr=lr)

# Treat a preemption like Ctrl-C. MLflow then ends the run, which would otherwise stay "running" for ever.
signal.signal(signal.SIGTERM, signal.default_int_handler)

# Pass the ID on: if two members create the experiment at once, MLflow would log one of them to "Default".
experiment = mlflow.set_experiment("sine")
with mlflow.start_run(experiment_id=experiment.experiment_id, run_name=os.environ.get("DDOCKER_JOB_MEMBER")):
    mlflow.log_params({"lr": lr, "device": device})
    for step in range(1, 301):
        optimizer.zero_grad()
        loss = nn.functional.mse_loss(model(x), y)
        loss.backward()
        optimizer.step()
        if step % 50 == 0:
            mlflow.log_metric("loss", loss.item(), step=step)

    torch.save(model.cpu().state_dict(), "model.pt")
    mlflow.log_artifact("model.pt")

print(json.dumps({"loss": round(loss.item(), 5)}))
