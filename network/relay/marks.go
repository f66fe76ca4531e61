package relay

import (
	"cmp"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
)

// A gate keeps clients out until it knows the rules of the container's host. It marks on disk which hosts have
// none, so that their ports still answer if this agent starts while theirs is down.

func (g *Gate) markOf(node string) string { return filepath.Join(g.cfg.Dir, url.PathEscape(node)) }

func (g *Gate) wasOpen(node string) bool {
	_, err := os.Stat(g.markOf(node))
	return err == nil
}

func (g *Gate) markOpen(node string) {
	if err := cmp.Or(os.MkdirAll(g.cfg.Dir, 0o700), os.WriteFile(g.markOf(node), nil, 0o600)); err != nil {
		g.cfg.Logger.Warn("could not record that a host has no firewall rules", "node", node, "err", err)
	}
}

func (g *Gate) unmarkOpen(node string) {
	if err := os.Remove(g.markOf(node)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.cfg.Logger.Warn("could not record that a host has firewall rules", "node", node, "err", err)
	}
}
