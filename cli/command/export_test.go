package command

import (
	"context"
	"net"
)

func (a *App) DialRoute(ctx context.Context) (net.Conn, error) {
	return a.Router.dial(ctx, a, a.RoutedLogin())
}

func (a *App) RouteUsesSSH() bool { return a.Router.up.Load().SSH != "" }

const (
	DialTimeout  = dialTimeout
	HeadStart    = headStart
	RequestLimit = requestLimit
)

type UnreachableError = unreachableError

var DialFirst = dialFirst
