#!/bin/sh
# with-dask.sh COMMAND...: runs the command on rank 0, with a Dask cluster over all members of the job.
set -eu

# Workers and Client() both find the scheduler by this variable, and wait until it answers.
export DASK_SCHEDULER_ADDRESS="tcp://$MASTER_ADDR:$MASTER_PORT"
export DASK_DISTRIBUTED__COMM__TIMEOUTS__CONNECT=120s

if [ "$NODE_RANK" != 0 ]; then
  exec dask worker --no-dashboard
fi

dask scheduler --port "$MASTER_PORT" --no-dashboard &
dask worker --no-dashboard &
exec "$@"
