// Package follow lets queued containers go to other hosts than the one that has their files. A job that has run takes its
// files along, and idle volumes follow. Each host gives these permissions to the containers that wait on it, once waiting has
// cost as much as copying would. The leader then dispatches them like any others.
package follow
