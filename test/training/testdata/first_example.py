"""The train.py of the first example in data.md. Its model says whose data the job has read, and which job that was."""
import os
import pathlib
import sys

out = pathlib.Path(sys.argv[sys.argv.index("--out") + 1])
out.mkdir()
(out / "model").write_text(pathlib.Path("/data/owner").read_text() + os.environ["DDOCKER_JOB"] + "\n")
print("the code is", *sorted(os.listdir()))
