# shellcheck shell=bash
cluster 2
image pytorch
put alice@gpu1 study/run.sh <<'END'
echo "this is task $SLURM_ARRAY_TASK_ID"
END
as alice@gpu1 'cd study'
