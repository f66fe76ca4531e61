package access

import (
	"context"
	"fmt"
	"strings"

	"github.com/docker/docker/api/types/container"
)

// FindAnyCase returns the name of the running container that has this name but for its case, which ssh does not keep
// in an alias. If it finds none, it returns the name: the first request for that says what is wrong.
func (c Cluster) FindAnyCase(ctx context.Context, name string) (string, error) {
	if name != strings.ToLower(name) { // this client has kept it
		return name, nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	running, err := c.Docker.ContainerList(ctx, container.ListOptions{})
	if err != nil {
		return "", err
	}
	return chooseAnyCase(name, running)
}

func chooseAnyCase(name string, running []container.Summary) (string, error) {
	var found []string
	for _, c := range running {
		for _, has := range c.Names {
			if strings.EqualFold(has, "/"+name) {
				found = append(found, has[1:])
			}
		}
	}
	if len(found) > 1 {
		return "", fmt.Errorf("an alias cannot tell the containers %s apart: run \"ssh %s.ddocker\", or rename one", strings.Join(found, " and "), found[0])
	}
	return append(found, name)[0], nil
}
