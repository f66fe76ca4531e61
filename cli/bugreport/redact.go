package bugreport

import (
	"cmp"
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/google/shlex"
)

const (
	hidden = "***"
	quoted = `"(?:[^"\\]|\\.)*"`
	// minSecret is the length from which a value of the settings is looked for in logs. Shorter values are ordinary words.
	minSecret = 6
)

var (
	quotedText = regexp.MustCompile(quoted)
	// credential matches what is secret in any text. Its groups are the parts that stay.
	credential = regexp.MustCompile(`(?is)(https?://)[^\s"]+|(://)[^\s/]+@|(ddt\d-)[\w-]+|(-----BEGIN ).*|(bearer )\S+|` +
		`((?:token|key|secret|pass|credential|signature)\w*=)(?:` + quoted + `|\S+)`)
	// userText matches from where an error repeats a container's variable or command. Nothing shows where those end.
	userText  = regexp.MustCompile(`(?s)(\w=|\bexec:? |\bvariables?:? |\bsetenv:? ).*`)
	attribute = regexp.MustCompile(`([\w.-]+)=(` + quoted + `|".*|\S*)`) // a full disk may have cut the line
	// flagWord matches a flag of docker run, and a value that is attached to it.
	flagWord     = regexp.MustCompile(`(?s)^(--[a-z-]+(?:=|$)|-[dit]*[a-zA-Z]=?)(.*)`)
	variableName = regexp.MustCompile(`^[A-Z_][A-Z0-9_]*=`)
)

// openFlags are the flags of additional_options whose values a report shows.
var openFlags = []string{
	"-v", "--volume", "--tmpfs", "-u", "--user", "--group-add", "-w", "--workdir", "--shm-size", "--ulimit", "--ipc", "--pid",
	"--net", "--network", "--cap-add", "--cap-drop", "--device", "--runtime", "--restart", "--security-opt", "--log-driver",
}

// Redact returns the file without secrets. It changes r.
func (r *Report) Redact() ([]byte, error) {
	webhooks, values := r.redactSettings()
	for _, n := range r.Nodes {
		for name := range n.Labels {
			if name != "zone" {
				n.Labels[name] = hidden
			}
		}
	}
	for _, h := range r.Hosts {
		for i, line := range h.Log {
			h.Log[i] = redactLogLine(line, values)
		}
	}
	file, err := json.MarshalIndent(r, "", "  ")
	file = quotedText.ReplaceAllFunc(file, func(literal []byte) []byte {
		var text string
		json.Unmarshal(literal, &text) // it was just encoded
		return encode(hideAll(credential.ReplaceAllString(text, "$1$2$3$4$5${6}"+hidden), webhooks))
	})
	return append(file, '\n'), err
}

// redactSettings returns what it has removed: the parts of the webhooks' addresses, and the values of options.
func (r *Report) redactSettings() (webhooks, values []string) {
	if r.Settings == nil {
		return nil, nil
	}
	var notify, options []string
	json.Unmarshal(r.Settings["Notify"], &notify) // a field that cannot be read is dropped
	json.Unmarshal(r.Settings["Options"], &options)
	for i, address := range notify {
		if u, err := url.Parse(address); err == nil {
			webhooks = append(webhooks, u.RequestURI(), u.Host, u.Hostname())
		}
		notify[i] = hidden
	}
	for i, line := range options {
		shown, removed := redactOptions(line)
		options[i], values = shown, append(values, removed...)
	}
	r.Settings["Notify"], r.Settings["Options"] = encode(notify), encode(options)
	return webhooks, values
}

// redactOptions keeps the flags of a line, the names of variables, and the values of openFlags.
func redactOptions(line string) (shown string, removed []string) {
	words, err := shlex.Split(line)
	if err != nil {
		return hidden, nil
	}
	flag := ""
	for i, value := range words {
		kept := ""
		if parts := flagWord.FindStringSubmatch(value); parts != nil {
			kept, value, flag = parts[1], parts[2], strings.TrimSuffix(parts[1], "=")
		}
		if value == "" {
			continue
		}
		if !slices.Contains(openFlags, flag) {
			words[i] = kept + variableName.FindString(value) + hidden
			_, assigned, _ := strings.Cut(value, "=")
			removed = append(removed, cmp.Or(assigned, value))
		}
		flag = ""
	}
	return strings.Join(words, " "), removed
}

// redactLogLine keeps the agent's own words. From errors and other values it removes what users may have typed.
func redactLogLine(line string, secrets []string) string {
	redact := func(text string) string {
		text = quotedText.ReplaceAllString(hideAll(text, secrets), hidden)
		return userText.ReplaceAllString(text, "${1}"+hidden)
	}
	if !strings.HasPrefix(line, "time=") { // the trace of a panic
		return redact(line)
	}
	return attribute.ReplaceAllStringFunc(line, func(pair string) string {
		key, value, _ := strings.Cut(pair, "=")
		if key == "msg" {
			return pair
		}
		if text, err := strconv.Unquote(value); err == nil {
			return key + "=" + strconv.Quote(redact(text))
		}
		return key + "=" + redact(value)
	})
}

func hideAll(text string, secrets []string) string {
	for _, secret := range secrets {
		if len(secret) >= minSecret {
			text = strings.ReplaceAll(text, secret, hidden)
		}
	}
	return text
}

func encode[T string | []string](value T) []byte {
	text, _ := json.Marshal(value) // cannot fail for these types
	return text
}
