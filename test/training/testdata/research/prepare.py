"""prepare.py OUT LABEL writes a tiny dataset for each library. The databases hold LABEL, which tells the runs apart."""
import contextlib
import pathlib
import sqlite3
import sys

import datasets
import lmdb
from PIL import Image

out, label = pathlib.Path(sys.argv[1]), sys.argv[2]

datasets.Dataset.from_dict({"x": [i / 16 for i in range(16)]}).save_to_disk(out / "table")

for kind in "images", "labels":
    (out / "yolo" / kind).mkdir(parents=True)
for i in range(4):
    Image.new("RGB", (32, 32), (60 * i, 0, 0)).save(out / f"yolo/images/{i}.jpg")
    (out / f"yolo/labels/{i}.txt").write_text("0 0.5 0.5 0.2 0.2\n")
# YOLO rewrites a JPEG that goes on after its end marker, and skips the image if that fails.
with open(out / "yolo/images/0.jpg", "ab") as image:
    image.write(b"\0\0")

with lmdb.open(str(out / "lmdb")) as store, store.begin(write=True) as change:
    change.put(b"label", label.encode())

with contextlib.closing(sqlite3.connect(out / "notes.db")) as db, db:
    db.execute("pragma journal_mode=wal")
    db.execute("create table notes (text)")
    db.execute("insert into notes values (?)", [label])
