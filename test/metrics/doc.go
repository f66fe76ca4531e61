// Package metrics tests a cluster of three hosts with Debian's prometheus and promtool, set up with
// the text of docs/admin/monitoring.md, and usage and top on the same cluster. The tests need the tag metrics:
// "make test-metrics".
package metrics
