# packages.sh prepares the files and the variables.
name: ddocker-clients
arch: all
version: ${NUMBER}
version_schema: none
section: admin
priority: optional
maintainer: ${MAINTAINER}
license: MIT
umask: 0o022
description: |-
  clients of ddocker for laptops
  The command ddocker for macOS, Windows and Linux, in /usr/share/ddocker.
  The users of a cluster copy it from there to their own machines.
contents:
  - {src: clients, dst: /usr/share/ddocker/clients, type: tree}
  - {src: doc/*, dst: /usr/share/doc/ddocker-clients/}
  - {packager: deb, src: overrides, dst: /usr/share/lintian/overrides/ddocker-clients}
