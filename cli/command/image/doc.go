// Package image has the commands for images. It also pulls images and sends code for the commands that create
// containers.
package image
