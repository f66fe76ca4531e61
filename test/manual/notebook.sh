#!/usr/bin/env bash
# notebook: makes the image "notebook" from busybox. Its web server has the name and port of Jupyter, writes the file in
# which Jupyter tells its token, and ends at SIGTERM. Busybox finds its applet in the last part of the name, and
# "ddocker forward" the program in the first word.
set -euo pipefail
image=$(mktemp -d)
trap 'rm -r "$image"' EXIT
cd "$image"
chmod 755 .
mkdir bin www tmp
cp "$(command -v busybox)" bin/
for name in $(busybox --list | grep -vx busybox); do ln -s busybox "bin/$name"; done
echo notebook >www/index.html
cat >bin/start-notebook <<'END'
#!/bin/sh
(exec -a 'jupyter-lab /httpd' /bin/busybox -f -p 8888 -h /www) &
echo '{"port":8888,"base_url":"/","token":"4f1c9be07d2a63c58e11b0f7a94d3c26e85b7a01d9f4c362"}' >/jpserver-$!.json
trap 'exit 0' TERM
wait
END
chmod +x bin/start-notebook
tar -c . | ddocker import -c 'ENV JUPYTER_RUNTIME_DIR=/' -c 'CMD ["/bin/start-notebook"]' - notebook
ddocker image share notebook
