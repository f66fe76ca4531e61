// Package metrics serves the numbers that people report and plot: the usage of all hosts, and the
// metrics of this one for Prometheus.
//
// Package api adds its routes to the table. Package usage does the counting and keeps the files; this
// package copies them between hosts, and into and out of a backup.
package metrics
