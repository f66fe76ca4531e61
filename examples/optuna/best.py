"""Print the five best trials of the study in a journal file, and the very best as JSON."""

import json
import sys

import optuna
from optuna.storages.journal import JournalFileBackend, JournalStorage

study = optuna.load_study(study_name="sine", storage=JournalStorage(JournalFileBackend(sys.argv[1])))
trials = study.get_trials(states=[optuna.trial.TrialState.COMPLETE])

for trial in sorted(trials, key=lambda trial: trial.value)[:5]:
    print(f"trial {trial.number} by worker {trial.user_attrs['worker']}: loss {trial.value:.4f} with {trial.params}")
print(json.dumps({"trials": len(trials), "loss": study.best_value, **study.best_params}))
