package settings

import (
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Limits of the field "notify".
const (
	MaxWebhooks = 8
	maxAddress  = 2000 // bytes
)

// webhookAddress matches a URL without a user and a fragment. It gives the scheme, the host and the port.
var webhookAddress = regexp.MustCompile(`^(https?)://(\[[0-9a-fA-F:.]+\]|[\w.-]+)(?::(\d{1,5}))?(?:[/?](?:[!"$&-~]|%[0-9a-fA-F]{2})*)?$`)

// anyAddress matches a URL with all that follows it.
var anyAddress = regexp.MustCompile(`(?is)https?:.+`)

// WithoutSecrets returns the settings as users may read them.
func (s Settings) WithoutSecrets() Settings {
	s.Notify = nil
	return s
}

// webhooks reads the addresses of "notify". No mistake repeats them.
func (r *reader) webhooks(c cursor) (list []string) {
	c.elements(func(i int, c cursor) {
		if i == MaxWebhooks {
			c.fail("is one too many: there may be %d webhooks", MaxWebhooks)
		} else if i < MaxWebhooks {
			address := r.webhook(c)
			if address != "" && slices.Contains(list, address) {
				c.fail("is in the list already")
			}
			list = append(list, address)
		}
	})
	return list
}

func (r *reader) webhook(c cursor) string {
	mistakes, address := r.mistakes, strings.TrimSpace(c.string())
	if r.mistakes > mistakes {
		return ""
	}
	parts := webhookAddress.FindStringSubmatch(address)
	if parts == nil || len(address) > maxAddress {
		c.fail(`must be the address of a webhook, such as "https://hooks.slack.com/services/…", of at most %d bytes and without spaces, "#" or a user`, maxAddress)
		return ""
	}
	ip, _ := netip.ParseAddr(strings.Trim(parts[2], "[]")) // a name is not valid
	switch port, err := strconv.ParseUint(parts[3], 10, 16); {
	case parts[3] != "" && (err != nil || port == 0):
		c.fail("has a port that is not from 1 to 65535")
	case parts[1] == "https", parts[2] == "localhost", ip.IsLoopback():
	case ip.IsPrivate():
		r.warn(c.place(), "is plain http: other machines in its network can read the address and the notices")
	default:
		c.fail(`must begin with https://. Plain http is only for localhost and private IP addresses, such as "http://10.0.0.5:8065/hooks/…"`)
	}
	return address
}
