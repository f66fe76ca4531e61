#!/usr/bin/env bash
# suites [OPTION…] SUITE… [-- SUITE…]…: makes each suite, also after one has failed, and ends with the failed tests,
# a line for each suite and the count of all tests. Those before the first -- run alone. Each further list is a lane,
# and the lanes run beside each other. What a suite prints is kept in bin/logs/SUITE.log.
#
#   --lanes N    run only N lanes at a time, and start the next when one has ended
#   --resume     record passes, leave out the suites that have passed on the same files, and begin with those that
#                passed longest ago. The first lane keeps its place, because it is the longest
#   --for TIME   start no suite that would end after TIME (90m, 2h), going by its last pass. None is interrupted,
#                and the one that passed longest ago always runs
#   --status     run nothing, print each suite's last pass, and fail unless all are on the present files
#   --commit     print the commit of one suite's last pass, if it has one
#
# A suite's files are the program, the tests that its recipe runs, and the test tools that those use. The manual does
# not count, except for the pages that PAGES names: "SUITE:PATH,PATH …".
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
die() { echo "suites: $*" >&2; exit 2; }

logs=bin/logs at_once=0 mode=plain passes='' deadline='' oldest=''
while [[ ${1-} = --?* ]]; do
  case $1 in
    --lanes) at_once=$2; shift ;;
    --resume | --status | --commit) mode=${1#--} ;;
    --for)
      [[ ${2-} =~ ^([1-9][0-9]*)([hms])$ ]] || die "write the time limit like 2h or 90m, not \"${2-}\""
      declare -A seconds=([h]=3600 [m]=60 [s]=1)
      deadline=$((EPOCHSECONDS + BASH_REMATCH[1] * seconds[${BASH_REMATCH[2]}]))
      shift
      ;;
    *) die "unknown option $1" ;;
  esac
  shift
done

# Git's directory outlasts "make clean", and all work trees share it.
if [ "$mode" != plain ]; then
  passes=$(git rev-parse --git-common-dir)/suite-passes || die "passes are recorded in git's directory, so this needs a clone"
fi

list_files() { git ls-files -z --cached --others --exclude-standard -- "$@"; }

list_all() { list_files ':!docs/' ':(exclude,glob)*.md' "$@"; }

# list_program: print the files that count for every suite, which are all but pages, tests and test tools.
list_program() {
  list_all ':!*_test.go' ':(exclude,glob)**/testdata/**' ':(exclude,glob)test/*/**' \
    ':(exclude,glob)**/'{api,cli,node,image,engine,files}'test/**'
}

# find_tools: print the directories that its input may mean as test tools. It sees imports and the paths of scripts alike.
find_tools() {
  grep -vE '^\s*(//|#)' | sed -E 's|(\.\./){2,}||g; s|\.\./|test/|g' |
    grep -oE '\btest/[a-z0-9]+|\bddocker/[a-z/]*[a-z]test\b' | sed 's|^ddocker/||' | sort -u
}

# list_used tests|tool DIRECTORY: print the directory's files and those of the tools that they use, unless the caller's
# array "seen" has it. A tool's own tests do not count for its users.
list_used() {
  [ -d "$2" ] && [ -z "${seen[$*]-}" ] || return 0
  seen[$*]=1

  local tool paths=("$2")
  if [ "$1" = tool ]; then
    paths+=(':!*_test.go')
    git grep -q --untracked testdata -- "${paths[@]}" ':!*/testdata/*' || paths+=(':!*/testdata/*')
  fi
  list_files "${paths[@]}"

  # These build or read the tests of other packages, which no recipe shows.
  case $* in
    *' test/sim') list_used tests agent ;;
    *' test/bench') list_used tests test/bench; list_used tests machine/gpu ;;
    *' test/mutants' | 'tests test/house' | 'tests test/docs') list_all ;;
  esac

  for tool in $(git grep -hIE --untracked 'test|\.\./' -- "${paths[@]}" | find_tools); do list_used tool "$tool"; done
}

# list_tests SUITE: print the files of the tests and tools that its recipe names. If that is unclear, print all files.
list_tests() {
  local recipe packages tools directory
  local -A seen=()
  # Even a dry run carries out the lines with $(MAKE), so those must do nothing else.
  recipe=$(make -n --no-print-directory "$1" 2>/dev/null | sed 's|go run \./|go run |g') || { list_all; return; }
  packages=$(grep -oE '(^|\s)(\./|ddocker/)[a-z0-9/]+' <<<"$recipe" | sed -E 's#^\s*(\./|ddocker/)##')
  tools=$(find_tools <<<"$recipe")

  if [[ $recipe = */...* || -z $packages$tools ]] || [[ $recipe = *'go test'* && -z $packages ]]; then
    list_all
    return
  fi

  for directory in $packages; do list_used tests "$directory"; done
  for directory in $tools; do list_used tool "$directory"; done
}

# hash_files SUITE: print a hash of the names and contents of the suite's files.
hash_files() {
  local entry pages=()
  for entry in ${PAGES-}; do
    [ "${entry%%:*}" != "$1" ] || IFS=, read -ra pages <<<"${entry#*:}"
  done
  {
    list_program
    list_tests "$1"
    [ ${#pages[@]} = 0 ] || list_files "${pages[@]}"
  } | LC_ALL=C sort -zu | xargs -0 sha1sum -- 2>/dev/null | sha1sum | cut -d' ' -f1 # a deleted file may still be listed
}

# read_pass SUITE: set pass_began, pass_took, pass_commit and pass_hash from its last pass.
read_pass() {
  pass_began=0 pass_took=0 pass_commit='' pass_hash=''
  [ -z "$passes" ] || [ ! -f "$passes/$1" ] || read -r pass_began pass_took pass_commit pass_hash <"$passes/$1"
}

is_due() { read_pass "$1"; [ -z "$pass_hash" ] || [ "$pass_hash" != "$(hash_files "$1")" ]; }

# by_age LANE…: print the lanes, beginning with the one whose first suite passed longest ago.
by_age() {
  local lane
  for lane; do read_pass "${lane%% *}"; echo "$pass_began $lane"; done | sort -sn -k1,1 | cut -d' ' -f2-
}

# status SUITE…: print a table of their last passes, and fail if one is due.
status() {
  local suite state due=0 row='%-18s %-7s %-15s %-17s %s\n'
  # shellcheck disable=SC2059 # the format is a constant
  for suite in '' "$@"; do
    if [ -z "$suite" ]; then printf "$row" SUITE STATE 'LAST PASS' BEGAN MINUTES; continue; fi
    state=passed
    if is_due "$suite"; then state=due due=$((due + 1)); fi
    if [ -z "$pass_hash" ]; then printf "$row" "$suite" $state never - -; continue; fi
    printf "$row" "$suite" $state "$pass_commit" "$(date -d "@$pass_began" '+%F %R')" $(((pass_took + 59) / 60))
  done
  echo "$(($# - due)) of $# suites have passed on the present files."
  [ $due = 0 ]
}

# count LOG…: add up the closing lines of test/progress, and print nothing if there is none.
count() {
  awk '/^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$/ { n++; p += $1; f += $3; s += $5 }
       END { if (n) printf "%d passed, %d failed, %d skipped\n", p, f, s }' "$@" </dev/null
}

# run SUITE…: make the suites one after another, and write the line of each into SUITE.line.
run() {
  local suite log began verdict took totals hash commit
  trap 'exit 130' INT # a suite may catch Ctrl-C and fail, and the next one must not start then
  for suite; do
    log=$logs/$suite.log began=$EPOCHSECONDS verdict=PASS
    read_pass "$suite"
    if [ -n "$deadline" ] && [ "$suite" != "$oldest" ] && [ $((began + pass_took)) -ge "$deadline" ]; then
      printf 'LEFT %-18s for the next run\n' "$suite" | tee "$logs/$suite.line"
      continue
    fi
    if [ -n "$passes" ]; then
      hash=$(hash_files "$suite") commit=$(git rev-parse --short=8 HEAD)
      [ -z "$(git status --porcelain)" ] || commit+=+edits
    fi

    make --no-print-directory "$suite" 2>&1 | tee "$log" | sed -u "s/^/$suite| /" || verdict=FAIL
    took=$((EPOCHSECONDS - began))
    # The simulator and the mutants have totals of their own.
    totals=$({ count "$log"; grep -E '^[0-9]+ (schedules|mutants)\b' "$log" | tail -1; } | paste -sd';')
    printf '%s %-18s %3d:%02d  %s\n' $verdict "$suite" $((took / 60)) $((took % 60)) "${totals/;/; }" | tee "$logs/$suite.line"

    if [ $verdict = FAIL ] || [ -z "$passes" ]; then continue; fi
    if [ "$hash" = "$(hash_files "$suite")" ]; then
      mkdir -p "$passes"
      echo "$began $took $commit $hash" >"$passes/$suite"
    else
      echo "The pass of $suite is not recorded, because its files have changed meanwhile."
    fi
  done
}

# Unlike commands in the background, those of xargs end with Ctrl-C.
run_lanes() {
  export -f run count read_pass hash_files list_files list_all list_program find_tools list_used list_tests
  export logs passes deadline oldest
  printf '%s\n' "$@" | xargs -r -P "$at_once" -L 1 bash -o pipefail -c 'run "$@"' lane
}

IFS=/ read -ra given <<<"$(printf '%s ' "${@/#--//}")"
read -ra all <<<"${given[*]}"
case $mode in
  status) status "${all[@]}"; exit ;;
  commit) read_pass "$1"; echo "${pass_commit%+edits}"; exit ;;
esac

# Each list keeps its due suites, the oldest first.
lists=()
for list in "${given[@]}"; do
  due=()
  for suite in $list; do if is_due "$suite"; then due+=("$suite"); fi; done
  lists+=("$(by_age "${due[@]}" | paste -sd' ')")
done
read -ra alone <<<"${lists[0]}"
read -ra due <<<"${lists[*]}"
mapfile -t lanes < <({ echo "${lists[1]-}"; by_age "${lists[@]:2}"; } | grep .)
oldest=$(by_age "${due[@]}" | sed -n 1p)

mkdir -p $logs
for suite in "${due[@]}"; do rm -f "$logs/$suite".{log,line}; done
if [ "$oldest" = "${alone[0]-}" ]; then
  run "${alone[@]}"
  run_lanes "${lanes[@]}"
else
  run_lanes "${lanes[@]}"
  run "${alone[@]}"
fi

echo
written=() failed=0
for suite in "${due[@]}"; do [ ! -f "$logs/$suite.log" ] || written+=("$logs/$suite.log"); done
grep -h '^failed: ' "${written[@]}" </dev/null | head -40
for suite in "${due[@]}"; do
  line=$(cat "$logs/$suite.line" 2>/dev/null || echo "FAIL $suite did not end")
  echo "$line"
  [[ $line != FAIL* ]] || failed=$((failed + 1))
done
echo "$((SECONDS / 60)) minutes; suites that failed: $failed"
count "${written[@]}"

if [ "$mode" = resume ]; then echo; status "${all[@]}"; fi
[ $failed = 0 ]
