"""Write points on two half moons into a directory, and give each point one of three folds."""

import sys
from pathlib import Path

import numpy as np
from sklearn.datasets import make_moons

x, y = make_moons(900, noise=0.2, random_state=0)

out = Path(sys.argv[1])
out.mkdir(exist_ok=True)
np.savez(out / "points.npz", x=x.astype("float32"), y=y, fold=np.arange(len(x)) % 3)
