# shellcheck shell=bash
# A script stands in for Python and pip: it installs nothing, and reports the versions that the file names.
# test/training has the real installers.
cluster 1
mkdir -p "$site/python/bin"
install /dev/stdin "$site/python/bin/python" <<'END'
#!/bin/sh
case $* in
  '-m venv '*) mkdir -p /opt/env/bin; cp "$0" /opt/env/bin/; ln -s python /opt/env/bin/python3 ;;
  '-B '*' finish') cat requirements.txt ;;
  '-m pip '* | '-B '* | '-ISc '*) ;;
  *) exec sh "$@" ;;
esac
END
extra=$site/python image pytorch
as alice@gpu1 'mkdir study; cd study; echo timm==1.0.15 >requirements.txt'
put alice@gpu1 train.py <<'END'
echo "{\"loss\": 0.$((60 - 9 * ${#2}))}"
END
