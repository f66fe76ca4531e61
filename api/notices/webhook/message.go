package webhook

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf16"

	"ddocker/api/notices/notice"
	"ddocker/protocol"
)

// maxText bounds a message, in units of UTF-16. Discord takes 2000, also at its address for Slack's form.
const maxText = 1900

// suppressEmbeds is Discord's flag against previews of links.
const suppressEmbeds = 1 << 2

// discordPath matches Discord's own address of a webhook, without "/slack" at its end.
var discordPath = regexp.MustCompile(`^[^?]*/api(/v\d+)?/webhooks/\d+/[^/?]+/?(\?|$)`)

// about is what a program needs of a notice. Chats ignore these fields.
type about struct {
	Event     protocol.NoticeEvent `json:"event,omitempty"`
	User      string               `json:"user,omitempty"`
	Container string               `json:"container,omitempty"`
}

// compose returns the body of a message with as many of the notices as fit, and their number. Omitted is how many
// others will not be sent.
func compose(address string, due []notice.Notice, omitted int) (body []byte, taken int) {
	var lines []string
	var all []about
	for space := maxText; taken < len(due); taken++ {
		n := &due[taken]
		line := writeLine(n)
		if space -= countUnits(line) + 1; space < 0 && taken > 0 {
			break
		}
		lines, all = append(lines, line), append(all, about{n.Event, n.User, n.Container})
	}
	if omitted > 0 {
		lines = append(lines, fmt.Sprintf("%d more notices are left out here. Terminals and the page show them.", omitted))
	}
	text := strings.Join(lines, "\n")
	var message any = map[string]any{"content": text, "allowed_mentions": map[string]any{"parse": []string{}}, "flags": suppressEmbeds}
	if !discordPath.MatchString(address) {
		slack := struct {
			Text   string `json:"text"`
			Unfurl bool   `json:"unfurl_links"`
			about
			Notices []about `json:"notices"`
		}{Text: text, Notices: all}
		if taken == 1 {
			slack.about = all[0]
		}
		message = slack
	}
	body, _ = json.Marshal(message) // strings and numbers always encode
	return body, taken
}

// writeLine returns a notice for a chat. One that is too long for a message by itself gets shorter values.
func writeLine(n *notice.Notice) (line string) {
	for longest := maxText; line == "" || countUnits(line) > maxText; longest /= 2 {
		quote := func(value string) string { return quoteValue(value, longest) }
		if line = "admins: "; n.User != "" {
			line = quote(n.User) + ": "
		}
		line += n.Text.Markup(quote)
	}
	return line
}

// harmless replaces what still has a meaning inside a code span. Slack and Mattermost expand <!channel> and <@U1>
// there, and only Slack would turn &lt; back. A space without width parts mentions, entities and links.
var harmless = strings.NewReplacer("`", "'", "<", "‹", ">", "›", "@", "@\u200b", "&", "&\u200b", "://", ":\u200b//")

// quoteValue returns a value as a code span, in which none of the chats reads markup or the names of its members.
func quoteValue(value string, longest int) string {
	if letters := []rune(value); len(letters) > longest {
		value = string(letters[:longest]) + "…"
	}
	if value == "" || strings.HasSuffix(value, `\`) { // neither may touch the closing mark
		value += " "
	}
	return "`" + harmless.Replace(value) + "`"
}

func countUnits(text string) int { return len(utf16.Encode([]rune(text))) }
