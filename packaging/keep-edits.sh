#!/bin/sh
# keep-edits.sh OLD NEW PROGRAM: prepares that the units in directory NEW replace those in OLD, and
# start PROGRAM. What the administrator has written into the old ones goes to drop-ins: an agent
# that lost its --data-dir, or the mount below it, would found a new cluster.
set -eu
umask 022
old=$1 new=$2 program=$3

# Lines of earlier releases are no edits. Add each line that leaves a unit.
retired='[Unit]
Wants=network-online.target docker.service
[Service]
KillMode=process
RuntimeDirectory=ddocker
RuntimeDirectoryMode=0755
LimitNOFILE=65536'

lines() { # a unit as systemd reads it: one setting a line
  sed -E '1s/^\xef\xbb\xbf//; s/^\s+//; s/\s+$//; /^[#;]/d' "$1" |
    sed -E -e :a -e '/\\$/{N;s/ *\\\n/ /;ba' -e '}' -e 's/\s*=\s*/=/; /^$/d'
}

former=
if [ -f "$old/ddocker.service" ]; then
  former=$(lines "$old/ddocker.service" | sed -nE 's|^ExecStart=(.* )?[-+!"]*(/[^ ]*/ddocker)"? agent.*|\2|p' | tail -1)
fi
repoint="/^\\s*Exec/s#([-=+!\" ])${former:-$program}([\" ]|\$)#\\1$program\\2#g"

edits() { # edits UNIT
  lines "$old/$1" | sed -E -e "$repoint" -e '\#^ExecStartPost=-/[^ ]*/ddocker isolate$#d' | STOCK="$retired
ExecStart=$program agent
$(lines "$new/$1")" awk -F= '
    BEGIN {
      n = split(ENVIRON["STOCK"], all, "\n")
      for (i = 1; i <= n; i++) if (all[i] ~ /^\[/) section = all[i]; else stock[section, all[i]]
    }
    /^\[/ { section = $0; next }
    { line[NR] = $0; key[NR] = $1; of[NR] = section }
    !((section, $0) in stock) { own[NR]; edited[$1] }
    END {
      for (i = 1; i <= NR; i++) {
        whole = (key[i] in edited) && key[i] ~ /^(ExecStart|ListenStream|SystemCallFilter|RestrictAddressFamilies)$/
        if (!whole && !(i in own)) continue
        if (of[i] != shown) print (shown = of[i])
        if (whole && !emptied[key[i]]++) print key[i] "=" # else a drop-in adds to the list
        print line[i]
      }
    }'
}

for name in ddocker.service ddocker.socket; do
  unit=$old/$name kept=$old/$name.d/00-before.conf
  [ -f "$unit" ] || continue
  for file in "$unit".d/*.conf; do
    [ ! -f "$file" ] || sed -E "$repoint" "$file" | cmp -s - "$file" || { sed -Ei --follow-symlinks "$repoint" "$file"; sync "$file"; }
  done
  [ "$(sed -E "$repoint" "$unit")" != "$(sed "s|/usr/local/bin/ddocker|$program|" "$new/$name")" ] || continue
  mkdir -p "$unit.d"
  cmp -s "$unit" "$unit.d/replaced" || cp -p --backup=numbered "$unit" "$unit.d/replaced"
  own=$(edits $name)
  [ -n "$own" ] || continue
  block=$(printf '%s\n# The lines above are from a unit that was replaced.' "$own")
  earlier=$([ ! -f "$kept" ] || cat "$kept")
  case $earlier in
    "$block"*) ;; # from an installation that was interrupted
    *)
      # The earlier lines have overruled the unit, so they stay last. Both may hold a token.
      (umask 077; printf '%s\n' "$block" ${earlier:+"$earlier"} >"$kept.new")
      if [ -f "$kept" ]; then chmod --reference="$kept" "$kept.new"; else chmod --reference="$unit" "$kept.new"; fi
      [ -n "$(find -L "$unit" -perm -o=r)" ] || chmod go= "$kept.new"
      sync "$kept.new"
      mv -f "$kept.new" "$kept"
      ;;
  esac
  sync "$unit.d/replaced" "$unit.d" "$old"
  # "ddocker setup" shows only the lines that begin with its mark.
  echo "${DDOCKER_NOTE_MARK:-}Your edits of $name are now in $kept; the old unit is beside it."
done
