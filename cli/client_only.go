package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// addHostOnly adds the commands that a client lacks, so that each says where it runs.
func addHostOnly(root *cobra.Command) {
	for _, path := range []string{"agent", "dismantle", "setup", "raft recover", "raft snapshot inspect"} {
		words := strings.Fields(path)
		parent, _, _ := root.Find(words[:len(words)-1])
		parent.AddCommand(&cobra.Command{
			Use: words[len(words)-1], Short: "Available only on the cluster's hosts", Hidden: true, DisableFlagParsing: true,
			RunE: func(c *cobra.Command, _ []string) error {
				return fmt.Errorf("this ddocker is only the client: %q runs on Linux, with the ddocker that the cluster's hosts have", c.CommandPath())
			},
		})
	}
}
