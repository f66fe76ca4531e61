package fleet

import (
	"net/http"
	"slices"
	"strings"
)

// Compose finds a project by its name alone, which is that of a directory, and takes for its own whatever has that name.
// So it works only on the things of the user who runs it, even if that is an administrator.

// IsFromCompose reports whether the client is Docker Compose.
func (c *Call) IsFromCompose() bool {
	product, _, _ := strings.Cut(c.UserAgent(), "/")
	return product == "compose" || product == "docker-compose"
}

// IsForeignToCompose reports whether the client is compose, and none of a thing's owners is its user.
func (c *Call) IsForeignToCompose(owners ...string) bool {
	return c.IsFromCompose() && !slices.Contains(owners, c.Caller.Name)
}

// IsRemovalByCompose reports whether compose wants to remove something.
func (c *Call) IsRemovalByCompose() bool { return c.Method == http.MethodDelete && c.IsFromCompose() }
