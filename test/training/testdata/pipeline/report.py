"""Prints the rate and the weights of each model in /in."""
import pathlib

import torch

for member in sorted(pathlib.Path("/in").iterdir()):
    rate, weights = torch.load(member / "model.pt")
    print(member.name, rate, *(f"{w:.2f}" for w in weights))
