"""Fit a sine with the optimizer that the config names."""

import json
import logging
import os
from pathlib import Path

import hydra
import torch
from hydra.core.hydra_config import HydraConfig
from torch import nn


@hydra.main(config_path="conf", config_name="config", version_base="1.3")
def main(cfg):
    # Every container with a GPU has this file. torch.cuda.is_available() would hide that the GPU does not work.
    device = "cuda" if os.path.exists("/dev/nvidiactl") else "cpu"
    x = torch.linspace(-3, 3, 256, device=device).unsqueeze(1)
    y = torch.sin(2 * x)

    torch.manual_seed(0)
    model = nn.Sequential(nn.Linear(1, cfg.width), nn.Tanh(), nn.Linear(cfg.width, 1)).to(device)
    optimizer = hydra.utils.instantiate(cfg.optimizer, model.parameters())
    logging.info("training with %s on %s", type(optimizer).__name__, device)

    for _ in range(cfg.steps):
        optimizer.zero_grad()
        loss = nn.functional.mse_loss(model(x), y)
        loss.backward()
        optimizer.step()

    torch.save(model.cpu().state_dict(), Path(HydraConfig.get().runtime.output_dir, "model.pt"))
    print(json.dumps({"loss": round(loss.item(), 5)}))


if __name__ == "__main__":
    main()
