package table

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/docker/docker/api/types/filters"

	"ddocker/cli/command"
)

// FilterQuery encodes KEY=VALUE conditions as the query parameter "filters" of Docker's API.
func FilterQuery(conditions []string) (url.Values, error) {
	query := url.Values{}
	if len(conditions) == 0 {
		return query, nil
	}
	args, err := FilterArgs(conditions)
	if err != nil {
		return nil, err
	}
	text, err := filters.ToJSON(args)
	if err != nil {
		return nil, fmt.Errorf("encode the filters: %w", err)
	}
	query.Set("filters", text)
	return query, nil
}

// FilterArgs parses KEY=VALUE conditions.
func FilterArgs(conditions []string) (filters.Args, error) {
	args := filters.NewArgs()
	for _, condition := range conditions {
		key, value, ok := strings.Cut(condition, "=")
		if !ok {
			return args, command.ExitError{Code: 125, Err: fmt.Errorf("invalid filter %q: write KEY=VALUE", condition)}
		}
		args.Add(strings.ToLower(strings.TrimSpace(key)), strings.TrimSpace(value))
	}
	return args, nil
}
