#!/usr/bin/env bash
# suites [--lanes N] [--resume] TARGET… [-- TARGET…]…: makes each target, also after one has failed, and ends with the
# failed tests, a line for each target and the count of all tests. Those before the first -- run alone.
# Each further list is a lane, and the lanes run beside each other. What a target prints is kept in
# bin/logs/TARGET.log.
# With --lanes, only N lanes run at a time, and the next starts when one has ended.
# With --resume, a target that has passed on a work tree with the same content is not made again. bin/passed has their logs.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
logs=bin/logs
rm -rf $logs; mkdir -p $logs

# tree: print a hash of all files that git does not ignore. An index of its own leaves the user's alone.
tree() (
  dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT
  export GIT_INDEX_FILE=$dir/index
  git add -A && git write-tree
)

at_once=0
if [ "${1-}" = --lanes ]; then at_once=$2; shift 2; fi

passed=
if [ "${1-}" = --resume ]; then
  shift
  if hash=$(tree); then
    passed=bin/passed/$hash
    mkdir -p "$passed"
    find bin/passed -mindepth 1 -maxdepth 1 ! -name "$hash" -exec rm -r {} +
  else
    echo "without git, every suite runs"
  fi
fi

# count LOG…: add up the closing lines of test/progress, and print nothing if there is none.
count() {
  awk '/^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$/ { n++; p += $1; f += $3; s += $5 }
       END { if (n) printf "%d passed, %d failed, %d skipped\n", p, f, s }' "$@"
}

# run TARGET…: make the targets one after another, and write the line of each into TARGET.line.
run() {
  local suite log began verdict took totals
  for suite; do
    log=$logs/$suite.log began=$SECONDS verdict=PASS
    if [ -n "$passed" ] && [ -f "$passed/$suite.line" ]; then
      cp "$passed/$suite.log" "$log"
      sed 's/$/ (earlier)/' "$passed/$suite.line" | tee "$logs/$suite.line"
      continue
    fi
    make --no-print-directory "$suite" 2>&1 | tee "$log" | sed -u "s/^/$suite| /" || verdict=FAIL
    took=$((SECONDS - began))
    # The simulator and the mutants have totals of their own.
    totals=$({ count "$log"; grep -E '^[0-9]+ (schedules|mutants)\b' "$log" | tail -1; } | paste -sd';')
    printf '%s %-18s %3d:%02d  %s\n' $verdict "$suite" $((took / 60)) $((took % 60)) "${totals/;/; }" | tee "$logs/$suite.line"
    # After an edit, nobody knows which content the suite has seen.
    if [ $verdict = PASS ] && [ -n "$passed" ] && [ "$passed" = "bin/passed/$(tree)" ]; then
      cp "$log" "$logs/$suite.line" "$passed"
    fi
  done
}

IFS=/ read -ra lanes <<<"$(sed 's| -- |/|g' <<<" $*")"
# shellcheck disable=SC2086 # a lane is a list of words
{
  run ${lanes[0]}
  # Unlike commands in the background, those of xargs end with Ctrl-C.
  export -f run count tree; export logs passed
  printf '%s\n' "${lanes[@]:1}" | xargs -r -P "$at_once" -L 1 bash -o pipefail -c 'run "$@"' lane
}

echo
grep -h '^failed: ' $logs/*.log | head -40
failed=0
for suite in ${lanes[*]}; do
  line=$(cat "$logs/$suite.line" 2>/dev/null || echo "FAIL $suite did not end")
  echo "$line"
  [[ $line = PASS* ]] || failed=$((failed + 1))
done
echo "$((SECONDS / 60)) minutes; suites that failed: $failed"
count $logs/*.log
[ $failed = 0 ]
