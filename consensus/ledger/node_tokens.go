package ledger

import "time"

func (l *Ledger) addToken(t *Token) Result {
	for hash, old := range l.tokens {
		if !old.Expires.After(l.at) || old.Uses <= 0 {
			delete(l.tokens, hash)
		}
	}
	l.tokens[t.Hash] = *t
	return Result{}
}

func (l *Ledger) useToken(c *UseToken) Result {
	const next = `: print a new one with "ddocker token" on any host of the cluster`
	t, ok := l.tokens[c.Hash]
	switch {
	case !ok:
		return refuse(Unknown, "the join token does not belong to this cluster, or has expired"+next)
	case !t.Expires.After(l.at):
		return refuse(Unknown, "the join token expired at %s"+next, t.Expires.UTC().Format(time.RFC3339))
	case t.Uses <= 0:
		return refuse(Unknown, "the join token has no uses left"+next)
	}
	t.Uses--
	l.tokens[c.Hash] = t
	return Result{}
}

func (l *Ledger) revoke(c *Revoke) Result {
	delete(l.tokens, c.Hash)
	return Result{}
}
