"""Prints, for each member of the sweep, its recorded rate and what its newest checkpoint holds."""
import json
import os
import pathlib

import torch

(mount,) = json.load(open("/ddocker/job/inputs.json"))
for record in mount["Records"]:
    member = pathlib.Path(mount["Path"], record["Name"])
    assert list(member.glob("wandb/latest-run/*.wandb")), "wandb's link to its run is broken"

    files = list(member.glob("checkpoints/*.ckpt"))
    newest = torch.load(max(files, key=os.path.getmtime))
    trained = newest["hyper_parameters"]
    print(f"{record['Name']} lr={record['Values']['lr']}: epoch {newest['epoch']} of {len(files)}, rate {trained['rate']}, data {trained['label']}")
