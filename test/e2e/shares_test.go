//go:build shares

package e2e

import "testing"

// These scripts need hosts with cgroup v2, which "make test-shares" asks the lab for.
func TestShares(t *testing.T) { run(t, "testdata/shares") }
