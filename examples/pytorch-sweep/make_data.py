"""Write points of four classes into a directory, for training and for validation."""

import sys
from pathlib import Path

import numpy as np
from sklearn.datasets import make_classification

x, y = make_classification(10_000, n_features=20, n_informative=10, n_classes=4, random_state=0)

out = Path(sys.argv[1])
out.mkdir(exist_ok=True)
np.savez(out / "train.npz", x=x[:8000], y=y[:8000])
np.savez(out / "val.npz", x=x[8000:], y=y[8000:])
