"""Fits a small network with a fixed seed, so that the loss depends only on this file."""
import torch

RATE = 0.5

torch.manual_seed(1)
x = torch.linspace(-1, 1, 64).unsqueeze(1)
model = torch.nn.Sequential(torch.nn.Linear(1, 16), torch.nn.Tanh(), torch.nn.Linear(16, 1))
optimizer = torch.optim.SGD(model.parameters(), lr=RATE)
for _ in range(200):
    optimizer.zero_grad()
    loss = torch.nn.functional.mse_loss(model(x), torch.sin(3 * x))
    loss.backward()
    optimizer.step()
print({"loss": loss.item()})
