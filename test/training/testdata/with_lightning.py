import os

import lightning
import torch


class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(1, 1)

    def training_step(self, batch):
        return self.layer(batch).sum()

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.1)

    def on_train_end(self):
        total = self.trainer.strategy.reduce(torch.tensor([self.global_rank + 1]), reduce_op="sum")
        print(f"sum {total.item()}\n", end="")


# A process for each simulated GPU, and no num_nodes.
trainer = lightning.Trainer(accelerator="cpu", devices=int(os.environ["NPROC_PER_NODE"]), max_steps=1, barebones=True)
trainer.fit(Model(), torch.utils.data.DataLoader(torch.ones(8, 1)))
