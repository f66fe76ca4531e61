# shellcheck shell=bash
# The hours are written into the file of an earlier day, which docs/dev/formats.md describes.
tally() { # tally KIND USER MINUTES: so many GPU-minutes in each quarter of an hour
  printf '{"kind": "%s", "user": "%s", "model": "NVIDIA GeForce RTX 3090", "ms": [%s]}' "$1" "$2" "$(seq 96 | sed "s/.*/$(($3 * 60000))/" | paste -sd,)"
}
mkdir -p "$DDOCKER_LAB/h1/state/usage"
echo "{\"tallies\": [$(tally held alice 15), $(tally worked alice 14), $(tally waited alice 1),
  $(tally held bob 10), $(tally worked bob 2), $(tally asleep bob 5), $(tally free '' 5)]}" \
  >"$DDOCKER_LAB/h1/state/usage/$(date -ud '3 days ago' +%F).json"
cluster 1

upto curl
notebook
as alice@gpu1 'ddocker run -d --name train --gpus device=0 notebook'
