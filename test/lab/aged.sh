# shellcheck shell=bash disable=SC2154,SC2164 # lab.sh sets the variables, and ends at an error
# The part of lab.sh that gives a running cluster the history of a lab in which nobody cleans up:
#
#   aged-base      an image of 10 layers and 3,000 files, in every engine
#   aged-editI     jobs of one member, each with newly edited code. aged-edit1 is the oldest job:
#                  it has 1,000 lines of log, and 1 MB in the file "result"
#   aged-sweepI    sweeps without code, for the remaining members
#   aged-other:I   images that no job uses: aged-base and a small layer
#
# 15 users submit the jobs through h1, and the hosts that have an agent take turns to run them. Every member
# really runs, but without a network or a GPU, because those cost CPU and leave nothing in the history.
# The numbers are totals, so a second call continues where the first one ended.

aged_group=7722 aged_users=15 aged_clients=3 aged_sweep_size=100

aged() {
  local submits=${1:-1000} members=${2:-3000} images=${3:-0} work=$lab/aged nodes=() i
  [[ $submits$members$images =~ ^[0-9]+$ ]] || die "aged takes numbers: SUBMITS MEMBERS IMAGES"
  ! gone 1 agent || die "h1 has no agent: lab.sh agents"
  for i in $(hosts); do gone "$i" agent || nodes+=("$i"); done

  # The users may have no access to the program's own directory.
  install -D "$bin" "$work/ddocker"
  chgrp $aged_group "$lab/h1/ddocker.sock"
  export DDOCKER_HOST=unix://$lab/h1/ddocker.sock

  add_base_image
  add_edited_jobs "$submits"
  add_sweeps "$members"
  await_aged_jobs
  add_other_images "$images"
}

# for_each FUNCTION ARG…: call the function with each argument at once, and fail if any call fails
for_each() {
  local arg pid pids=() code=0
  for arg in "${@:2}"; do "$1" "$arg" & pids+=($!); done
  for pid in "${pids[@]}"; do wait "$pid" || code=$?; done
  return $code
}

say_progress() { echo "$(date +%T) lab: $*" >&2; }

# aged_jobs TEMPLATE: print the name of each of this file's jobs, and these fields
aged_jobs() { "$bin" jobs --format "{{.Name}} ${1:-}" | awk '/^aged-/'; }
count_members() { aged_jobs "{{.$1}}" | awk '{n += $2} END {print n + 0}'; }

# submit_in_turn TURN ARG…: submit a job as the user and to the host whose turn it is
submit_in_turn() {
  local uid=$((6801 + $1 % aged_users)) host=h${nodes[$1 % ${#nodes[@]}]} said pause; shift
  [ -d "$work/home$uid" ] || install -d -o $uid "$work/home$uid"

  # An engine that is short of CPU can close its host for a moment.
  for pause in 2 10 0; do
    said=$(HOME=$work/home$uid setpriv --reuid $uid --regid $uid --groups $aged_group \
      "$work/ddocker" submit --node "$host" --network none "$@" 2>&1 </dev/null) && return
    say_progress "submit $*: $said"
    sleep $pause
  done
  return 1
}

add_edited_jobs() {
  local total=$1 existing
  [ "$total" -gt 0 ] || return 0
  existing=" $(aged_jobs | tr '\n' ' ')"

  (
    enter_project 1
    submit_edit 1 'head -c 1048576 /dev/urandom >result; seq 1000'
  )
  # shellcheck disable=SC2046
  for_each submit_edits $(seq $aged_clients)
}

submit_edits() { # submit_edits CLIENT: this client's part of the edited jobs
  local i
  enter_project "$1"
  for i in $(seq $(($1 + 1)) $aged_clients "$total"); do submit_edit "$i" "echo loss $i >result; echo done"; done
}

enter_project() {
  mkdir -p "$work/project$1"
  cd "$work/project$1"
  seq 20000 | split -l 500 - module
}

submit_edit() { # submit_edit I SCRIPT
  [[ $existing != *" aged-edit$1 "* ]] || return 0
  echo "$2" >train.sh
  submit_in_turn "$1" --name "aged-edit$1" aged-base sh train.sh
  [ $(($1 % 50)) != 0 ] || say_progress "$1 of $total edited submits"
}

add_sweeps() (
  local total=$1 count size previous=
  cd "$work"
  count=$(count_members MemberCount)

  while [ "$count" -lt "$total" ]; do
    size=$((total - count < aged_sweep_size ? total - count : aged_sweep_size))
    submit_in_turn $((count / aged_sweep_size)) --name "aged-sweep$count" --no-code --parallel 4 --each "seed=1..$size" \
      aged-base sh -c 'echo {seed} >/tmp/result; echo done'

    # Two sweeps overlap, so that the cores stay busy and the queue stays short. Failures are counted at the end.
    [ -z "$previous" ] || "$bin" jobs wait "$previous" &>/dev/null || true
    previous=aged-sweep$count count=$((count + size))
    say_progress "$count of $total members"
  done
)

# A failed member is history too. It must not keep a lab from ever being continued.
await_aged_jobs() {
  live_aged_jobs | xargs -r "$bin" jobs wait &>/dev/null || true
  [ -z "$(live_aged_jobs)" ] || die "some jobs have not ended: lab.sh exec 1 ddocker jobs"
  [ "$submits$members" = 00 ] || say_progress "$(count_members MemberCount) members have ended, and $(count_members Failed) of them have failed"
}
live_aged_jobs() { aged_jobs '{{.HasEnded}}' | awk '$2 != "true" {print $1}'; }

has_image() { docker -H "$(engine "$1")" image inspect "$2" >/dev/null 2>&1; }
all_nodes_have() { local i; for i in "${nodes[@]}"; do has_image "$i" "$1" || return 1; done; }

add_base_image() {
  local layers
  ! all_nodes_have aged-base || return 0

  layers=$(write_base_layers)
  write_image aged-base:latest "$layers" | pack_images
  # shellcheck disable=SC2046
  for_each load_images $(hosts)
  await "publishing aged-base" "$bin" image inspect aged-base
}

add_other_images() {
  local layers i
  if [ "$1" = 0 ] || all_nodes_have "aged-other:$1"; then return; fi

  layers=$(write_base_layers)
  for i in $(seq "$1"); do
    mkdir -p "$work/layer"
    echo "$i" >"$work/layer/edition"
    write_image "aged-other:$i" "$layers $(write_layer)"
  done | pack_images

  # The agents find the images at their start, as on hosts that had them before ddocker. Older
  # agents would list all images after each one that arrives.
  for_each halt "${nodes[@]}"
  for_each load_images "${nodes[@]}"
  for_each agent "${nodes[@]}"
  say_progress "each host has $1 other images"
}

write_base_layers() { # prints their digests
  local name
  rm -rf "$work"/{layer,images}
  mkdir -p "$work"/{layer/bin,layer/tmp,images}
  cp "$(command -v busybox)" "$work/layer/bin/busybox"
  for name in cat echo head ls mkdir seq sh sleep true; do ln -s busybox "$work/layer/bin/$name"; done
  write_layer

  for name in lib{1..9}; do
    mkdir -p "$work/layer/$name"
    seq -f "$name = %.0f" $((333 * 20)) | split -l 20 - "$work/layer/$name/module"
    write_layer
  done
}

write_layer() { # turns the directory "layer" into a blob; equal files give an equal digest
  tar -C "$work/layer" --sort=name --mtime=@0 -c . | write_blob
  rm -r "$work/layer"
}

write_blob() { # stores standard input, and prints its digest
  local digest
  digest=$(tee "$work/blob" | sha256sum | cut -c-64)
  mv "$work/blob" "$work/images/$digest"
  echo "$digest"
}

# shellcheck disable=SC2086
write_image() { # write_image NAME DIGESTS: prints the image's entry in manifest.json
  local config ids files steps
  printf -v ids '"sha256:%s",' $2
  printf -v files '"%s",' $2
  printf -v steps '{"created_by": "ADD %.12s /"},' $2
  config=$(write_blob <<JSON
{"architecture": "$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')", "os": "linux", "created": "2026-01-01T00:00:00Z",
 "config": {"Cmd": ["/bin/sh"]}, "history": [${steps%,}], "rootfs": {"type": "layers", "diff_ids": [${ids%,}]}}
JSON
  )
  echo "{\"Config\": \"$config\", \"RepoTags\": [\"$1\"], \"Layers\": [${files%,}]}"
}

pack_images() ( # reads entries of manifest.json, one in each line
  cd "$work/images"
  echo "[$(paste -sd,)]" >manifest.json
  tar -cf ../images.tar -- *
)
load_images() { docker -H "$(engine "$1")" load -qi "$work/images.tar" >/dev/null; }
