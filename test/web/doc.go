// Package web tests "ddocker web" in Chromium, against a lab with simulated GPUs. The test needs the tag
// web and what build.sh puts into bin/web, where it leaves screenshots: "make test-web".
package web
