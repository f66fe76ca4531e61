package main

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
)

// doctor measures a look at all hosts, with a crowd of containers.
func (b *bench) doctor(ctx context.Context, c *cluster) error {
	if err := c.populate(ctx); err != nil {
		return err
	}
	var took sample
	for range b.n {
		err := timed(&took, func() error {
			out, err := exec.CommandContext(ctx, b.bin, "-H", "unix://"+c.entry().socket, "doctor").CombinedOutput()
			if err != nil && !bytes.Contains(out, []byte("checks on 3 hosts")) { // this machine may deserve a complaint
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	b.report("ddocker doctor, 3 hosts, 30 containers", took.median(), "%.0f ms", took.String())
	return nil
}
