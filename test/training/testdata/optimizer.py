"""PyTorch asks for its user's name when it makes the first optimizer."""
import os
import pwd

import torch

assert os.getuid() != 0, "the container runs as root"
assert os.getuid() not in [user.pw_uid for user in pwd.getpwall()], "the image lists the user"

weight = torch.nn.Parameter(torch.ones(()))
optimizer = torch.optim.Adam([weight])
weight.backward()
optimizer.step()
assert weight < 1
print("Adam has made a step as", os.getuid())
