package image

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"ddocker/cli/platform"
)

// ExtendSave lets docker's save and export replace the file of --output only by a whole archive. Docker's own keep whatever has
// arrived when the answer breaks off.
func ExtendSave(c *cobra.Command) {
	if c.Name() != "save" && c.Name() != "export" {
		return
	}

	run, output := c.RunE, c.Flags().Lookup("output").Value
	c.RunE = func(c *cobra.Command, args []string) error {
		// Docker says what is wrong with any other file, or with the directory.
		target := output.String()
		if info, err := os.Lstat(target); target == "" || err == nil && !info.Mode().IsRegular() {
			return run(c, args)
		}
		partial, err := platform.CreatePrivateTemp(filepath.Dir(target))
		if err != nil {
			return run(c, args)
		}
		defer func() { _ = os.Remove(partial.Name()) }() // it is gone after a success

		if err := errors.Join(partial.Close(), output.Set(partial.Name())); err != nil {
			return err
		}
		if err := run(c, args); err != nil {
			return err
		}
		return os.Rename(partial.Name(), target)
	}
}
