"""train.py DATA OUT RATE uses each library in its default way, and ends with a line of JSON. A higher rate gives a lower loss."""
import json
import os
import pathlib
import sqlite3
import sys

import datasets
import lmdb
import wandb

data, out, rate = pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2]), float(sys.argv[3])
out.mkdir(exist_ok=True)
run = wandb.init(dir=out, config={"lr": rate})

table = datasets.load_from_disk(data / "table").shuffle(seed=0).map(lambda row: {"y": 2 * row["x"]})

with lmdb.open(str(data / "lmdb")) as store, store.begin() as view:
    label = view.get(b"label").decode()

# No other member may see this note.
with sqlite3.connect(data / "notes.db") as db:
    db.execute("insert into notes values ('mine')")
    notes = [text for (text,) in db.execute("select text from notes")]
assert notes == [label, "mine"], notes

# These imports are slow, so a run on read-only data fails before them.
import lightning
import torch
from lightning.pytorch.callbacks import ModelCheckpoint
from lightning.pytorch.loggers import WandbLogger
from ultralytics.data import YOLODataset

images = YOLODataset(img_path=str(data / "yolo/images"), data={"names": {0: "box"}, "channels": 3}, imgsz=32, augment=False)


class Line(lightning.LightningModule):
    def __init__(self, rate, label):
        super().__init__()
        self.save_hyperparameters()
        self.slope = torch.nn.Parameter(torch.zeros(()))

    def training_step(self, batch):
        loss = torch.nn.functional.mse_loss(self.slope * batch["x"], batch["y"])
        self.log("loss", loss)
        return loss

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), self.hparams.rate)


trainer = lightning.Trainer(accelerator="cpu", max_epochs=8, logger=WandbLogger(experiment=run), log_every_n_steps=1,
                            callbacks=ModelCheckpoint(out / "checkpoints", save_top_k=-1), enable_progress_bar=False)
trainer.fit(Line(rate, label), torch.utils.data.DataLoader(table.with_format("torch"), batch_size=len(table)))

print(json.dumps({"loss": trainer.callback_metrics["loss"].item(), "rows": len(table), "images": len([image for image in images])}))

# wandb has the last word: on standard error if the run is finished, and otherwise on standard output.
if "FINISH" in os.environ:
    run.finish()
