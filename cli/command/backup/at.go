package backup

import (
	"context"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"ddocker/cli/apiclient"
	"ddocker/protocol"
)

// At is the flag --at, which selects a restore point.
type At struct{ point protocol.At }

// AddFlag gives a command the flag.
func (a *At) AddFlag(c *cobra.Command) {
	c.Flags().Func("at", "Use this restore `POINT`: its number, latest, yesterday, an age (3h, 2d) or a local time", func(text string) (err error) {
		a.point, err = protocol.ParseAt(text, time.Now())
		return err
	})
}

// IsSet reports whether the user has given the flag.
func (a *At) IsSet() bool { return !a.point.IsZero() }

// AddTo puts the flag into a query, if it is set. It fails if the agent would ignore that.
func (a *At) AddTo(ctx context.Context, cluster *apiclient.Connection, query url.Values) error {
	if !a.IsSet() {
		return nil
	}
	query.Set(protocol.QueryAt, a.point.String())
	return apiclient.RequireFeature(ctx, cluster.Creator, protocol.FeaturePoints, "--at")
}
