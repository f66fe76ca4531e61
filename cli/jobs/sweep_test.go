package jobs

import (
	"reflect"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"ddocker/protocol"
)

func TestASweepHasAllCombinations(t *testing.T) {
	for arguments, want := range map[string]string{
		"":                       "",
		"lr=1e-3,3e-4;seed=1..2": "lr=1e-3 seed=1|lr=1e-3 seed=2|lr=3e-4 seed=1|lr=3e-4 seed=2",
		"n=7,1..-1,0..25..10":    "n=7|n=1|n=0|n=-1|n=0|n=10|n=20",
		`x="[2,4]",[8],"("`:      "x=[2,4]|x=[8]|x=(",
		"n=08..10":               "n=08|n=09|n=10",
		`d=../a, b c,"1,2",x=y`:  `d=../a|d="b c"|d=1,2|d=x=y`,
	} {
		points, err := Expand(strings.FieldsFunc(arguments, func(r rune) bool { return r == ';' }))
		var got []string
		for i, p := range points {
			if got = append(got, p.String()); p.Index != i+min(1, len(arguments)) {
				t.Errorf("%s: point %d has the index %d", arguments, i, p.Index)
			}
		}
		if strings.Join(got, "|") != want || err != nil {
			t.Errorf("%s: %q, %v", arguments, got, err)
		}
	}
	if points, err := Expand([]string{"a=1..100", "b=1..5"}); len(points) != protocol.MaxMembers {
		t.Errorf("%d points, %v", len(points), err)
	}
}

func TestWrongSweepsAreRefused(t *testing.T) {
	for arguments, want := range map[string]string{
		"lr": "write a name and its values", "lr=": "write a name", "=1": "write a name", "a b=1": "write a name",
		"a=1;a=2": "twice", "a=1,,2": "empty", "a=1,": "empty", "a=1\n2": "line break",
		"a=[2,4],[4,8]": "double quotes", "a=f(1, 2)": "double quotes",
		"a=0.1..0.5": "not a range", "a=1..": "not a range", "a=1..5..0": "not a range", "a=1..99999999999999999999": "not a range",
		"a=0..500": "at most 500", "a=1..999999999999": "at most 500", "a=1..100;b=1..6": "at most 500",
		"a=" + strings.Repeat("x", protocol.MaxValues): "more than 1024 bytes",
	} {
		if _, err := Expand(strings.Split(arguments, ";")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v", arguments, err)
		}
	}
}

func TestValuesTakeThePlaceOfTheirNames(t *testing.T) {
	with := func(v string) (container.Config, container.HostConfig) {
		return container.Config{
			Cmd: []string{"--lr=" + v, "${lr} {other} {} " + v + v}, Entrypoint: []string{v}, Env: []string{"LR=" + v, "KEY={lr}"},
			WorkingDir: "/" + v, Hostname: v, Labels: map[string]string{"lr": v},
		}, container.HostConfig{Binds: []string{"/" + v + ":/out"}, Mounts: []mount.Mount{{Source: v, Target: "/" + v}}}
	}
	c, h := with("{lr}")
	gotC, gotH, unused := Point{1, []string{"lr", "seed"}, []string{"$1{seed}", "2"}}.Fill(c, h, []string{"KEY"})
	if wantC, wantH := with("$1{seed}"); !reflect.DeepEqual(*gotC, wantC) || !reflect.DeepEqual(*gotH, wantH) || !reflect.DeepEqual(unused, []string{"seed"}) {
		t.Errorf("got %+v, %+v; unused %q", gotC, gotH, unused)
	}
	if wasC, wasH := with("{lr}"); !reflect.DeepEqual(c, wasC) || !reflect.DeepEqual(h, wasH) {
		t.Errorf("the originals have changed: %+v, %+v", c, h)
	}
}
