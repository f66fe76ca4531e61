package notice

import (
	"cmp"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// ListExpiringLogins tells users of their logins that end soon. Administrators are told of everybody's login files, because only
// they can renew those, and a program such as Prometheus reads no notices.
func ListExpiringLogins(l *ledger.Ledger, r Reader, now time.Time) (list []Notice) {
	for _, u := range l.Users() {
		for _, k := range u.ExpiringLogins(now, r.Key) {
			n := Notice{Topic: string(protocol.NoticeExpiring) + "/" + k.Hash, Event: protocol.NoticeExpiring, At: lastReminder(k, now), Text: sayExpiry(u.Name, k, now)}
			switch {
			case r.Gets(u.Name):
				n.User = u.Name
				list = append(list, n)
			case r.Gets("") && k.IsFile():
				list = append(list, n)
			}
		}
	}
	return list
}

// lastReminder returns when the end of a key last became news. That happens again a week and a day before the end.
func lastReminder(k ledger.Login, now time.Time) time.Time {
	at := k.WarnsFrom()
	for _, left := range []time.Duration{MaxAge, 24 * time.Hour} {
		if reminder := k.Expires.Add(-left); !now.Before(reminder) {
			at = latest(at, reminder)
		}
	}
	return at
}

func sayExpiry(user string, k ledger.Login, now time.Time) Text {
	left := sayLength(k.Expires.Sub(now))
	if k.IsFile() {
		return say("a login file of %s expires in %s: replace it with a new file, which an administrator writes with %s", user, left, advice.RenewLoginFile(user))
	}
	return say("your login on %s expires in %s: renew it there with %s", cmp.Or(k.Machine, "your machine"), left, advice.Command("ddocker login ssh://"+k.Host))
}
