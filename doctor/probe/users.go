package probe

import (
	"context"
	"strings"

	"github.com/moby/sys/user"

	"ddocker/doctor"
)

// users asks getent, which also knows those of LDAP and NIS.
func users(ctx context.Context) (func(*doctor.Facts), error) {
	const unknownName = 2
	out, err := output(ctx, unknownName, "getent", "group", "docker", "ddocker")
	if err != nil {
		return nil, err
	}
	groups, err := user.ParseGroup(strings.NewReader(out))
	members, numbers := map[string][]string{}, map[string]int{}
	store := func(f *doctor.Facts) { f.Groups, f.Users = members, numbers }
	for _, g := range groups {
		members[g.Name] = g.List
	}
	if err != nil || len(members["ddocker"]) == 0 {
		return store, err
	}
	if out, err = output(ctx, unknownName, "getent", append([]string{"passwd", "--"}, members["ddocker"]...)...); err != nil {
		return store, err
	}
	all, err := user.ParsePasswd(strings.NewReader(out))
	for _, u := range all {
		numbers[u.Name] = u.Uid
	}
	return store, err
}
