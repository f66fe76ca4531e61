"""Collect the accuracy of each fold in a table."""

import csv
import json
import statistics
import sys
from pathlib import Path

# ddocker says where the earlier job's output is mounted, and which values each of its members had.
[models] = json.loads(Path("/ddocker/job/inputs.json").read_text())

rows = []
for member in models["Records"]:
    metrics = json.loads(Path(models["Path"], member["Name"], "metrics.json").read_text())
    rows.append({"member": member["Name"], **member["Values"], **metrics})

out = Path(sys.argv[1])
out.mkdir(exist_ok=True)
with open(out / "report.csv", "w", newline="") as file:
    table = csv.DictWriter(file, rows[0].keys(), lineterminator="\n")
    table.writeheader()
    table.writerows(rows)

print(json.dumps({"acc": round(statistics.mean(row["acc"] for row in rows), 4)}))
