#!/usr/bin/env bash
# lint.sh COMMIT TAGS: runs errcheck and shellcheck, and fails if they complain of a line that was added or changed since
# COMMIT. Untracked files count as new. TAGS are Go's build tags.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
base=$1 tags=$2

git cat-file -e "$base^{commit}" ||
  { echo "lint: cannot tell what is new, because this clone lacks the commit $base: git fetch --unshallow" >&2; exit 1; }

# complaints LINTER…: print what it finds. Both linters exit with 1 for that, and with more if they could not read the code.
complaints() { "$@" || [ $? = 1 ]; }

mapfile -t scripts < <(git ls-files --cached --others --exclude-standard '*.sh' .ci/run | grep -vxFf <(git ls-files --deleted))
found=$(complaints go tool errcheck -tags "$tags" -exclude test/errcheck.txt ./...)
# A wait for a channel of errors is fine. staticcheck would refuse to assign it to _.
found=$(sed -E '/^[^[:space:]]+\s+(case )?<-/d' <<<"$found")
found+=$'\n'$(complaints shellcheck --format gcc --external-sources --source-path SCRIPTDIR "${scripts[@]}")

go tool revgrep -regexp '^([^:]+):([0-9]+):([0-9]+):\s*(.*)' "$base" <<<"$found" ||
  { echo 'lint: in Go, handle each of these errors, or assign it to _ and say why it does not matter' >&2; exit 1; }
