package settings

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/tailscale/hujson"

	"ddocker/protocol"
	"ddocker/protocol/bytesize"
	"ddocker/protocol/textfile"
)

// maxText is the largest accepted info.json, in bytes.
const maxText = 1 << 20

// maxReplicas is the largest value of image_replicas.
const maxReplicas = 100

// File is a parsed info.json: the settings, and the information that only the file has.
type File struct {
	Settings
	// Hosts are the machines through which to join a cluster, in the order to try: the file's
	// master first, then its workers. The master has no other meaning.
	Hosts []Host
	// Warnings name the fields that were ignored, with their places in the file.
	Warnings []string

	options []place // the place of each of Options
}

// Host is a machine that the file names.
type Host struct {
	// Host is a name or an address.
	Host string
	// User is the user name for logging in there; empty: the caller's own.
	User string
}

// Parse reads info.json, which is JSON with comments and trailing commas. The name only appears in
// errors. The error has the first 100 mistakes, one per line, in the order of the file:
//
//	info.json:8:5: /buffer/memm: unknown field (did you mean mem?)
//
// Only a syntax error stops the parser at once. Text above 1 MiB is refused.
//
// Fields that are missing in the file have the values of [Initial]. Unknown and repeated fields are mistakes.
func Parse(name string, text []byte) (*File, error) {
	if len(text) > maxText {
		return nil, fmt.Errorf("%s: %d bytes is more than the limit of %d for a settings file", name, len(text), maxText)
	}
	decoded, err := textfile.Decode(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	text = []byte(decoded)

	r := newReader(name, text)
	if !r.shallow() {
		return nil, r.failed()
	}
	root, err := hujson.Parse(text)
	if err != nil {
		return nil, syntaxError(name, err)
	}
	f := &File{Settings: Initial()}
	r.file(r.cursor(root, ""), f)
	if err := r.failed(); err != nil {
		return nil, err
	}
	f.Warnings = r.warnings
	return f, nil
}

// OptionError adds the place of Options[i] in the file to err, which describes a mistake in that
// option. The result wraps err. If the file has no such option, the result is err itself.
func (f *File) OptionError(i int, err error) error {
	if i < 0 || i >= len(f.options) {
		return err
	}
	return fmt.Errorf("%s: %w", f.options[i], err)
}

// syntaxError puts the position of a syntax error into the format of all other errors. hujson only
// provides it as text.
func syntaxError(name string, err error) error {
	var line, column int
	if _, scan := fmt.Sscanf(err.Error(), "hujson: line %d, column %d:", &line, &column); scan != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) { // not wrapped: callers would take it for the end of a connection
		return fmt.Errorf("%s:%d:%d: the file ends too early: it is empty or cut off, or a bracket, quote or comment is not closed", name, line, column)
	}
	// It quotes a broken string, which may be a secret.
	return fmt.Errorf("%s:%d:%d: %s", name, line, column, anyAddress.ReplaceAllString(fmt.Sprint(errors.Unwrap(err)), "…"))
}

func (r *reader) file(c cursor, f *File) {
	var master, workers []Host
	hosts := []field{
		{"master", func(c cursor) { master = []Host{r.host(c)} }},
		{"workers", func(c cursor) {
			c.elements(func(_ int, c cursor) { workers = append(workers, r.host(c)) })
		}},
	}
	c.fields(append(hosts, r.settingFields(f)...)...)
	f.Hosts = append(master, workers...)
}

// settingFields returns the fields of the file that are settings of the cluster.
func (r *reader) settingFields(f *File) []field {
	return []field{
		{"type", func(c cursor) {
			c.members(func(name string, c cursor) { f.Types = append(f.Types, r.typ(name, c)) })
		}},
		{"buffer", func(c cursor) { c.fields(bufferFields(&f.Buffer)...) }},
		{"defaults", func(c cursor) { c.fields(defaultFields(&f.Defaults)...) }},
		{"start_port_num", func(c cursor) { f.StartPort = uint16(c.whole(1, 65535)) }},
		{"additional_options", func(c cursor) {
			c.elements(func(_ int, c cursor) {
				f.Options = append(f.Options, c.string())
				f.options = append(f.options, c.place())
			})
		}},
		{"image_replicas", func(c cursor) { f.ImageReplicas = int(c.whole(1, maxReplicas)) }},
		{"image_disk_percent", func(c cursor) { f.ImageDisk = int(c.whole(1, 100)) }},
		{"visibility", func(c cursor) { f.Visibility = r.visibility(c) }},
		{"bind_roots", func(c cursor) {
			c.elements(func(_ int, c cursor) { f.BindRoots = append(f.BindRoots, r.root(c)) })
		}},
		{"allow", func(c cursor) { f.Allow = r.allow(c) }},
		{"caches", func(c cursor) {
			f.Caches = []string{}
			c.elements(func(_ int, c cursor) { f.Caches = append(f.Caches, c.string()) })
		}},
		{"volume_follow", func(c cursor) { f.VolumeFollow = new(c.size()) }},
		{"volume_backup", func(c cursor) { f.VolumeBackup = c.backupPeriod() }},
		{"backup_keep", func(c cursor) { f.BackupKeep = c.backupKeep() }},
		{"stopped", func(c cursor) { f.Stopped = r.stopped(c) }},
		{"relays", func(c cursor) { f.Relays = r.relays(c) }},
		{"network_pool", func(c cursor) { f.NetworkPool = r.pool(c) }},
		{"network_port", func(c cursor) { f.NetworkPort = r.networkPort(c) }},
		{"network_encryption", func(c cursor) { f.NetworkPlain = r.plain(c) }},
		{"limits", func(c cursor) { f.Limits = r.limits(c) }},
		{"notify", func(c cursor) { f.Notify = r.webhooks(c) }},
	}
}

// host reads one host. It does not report a missing name if there was another mistake, which
// explains it already.
func (r *reader) host(c cursor) Host {
	var h Host
	mistakes, named := r.mistakes, false
	c.fields(
		field{"host", func(c cursor) {
			named = true
			if h.Host = c.string(); h.Host == "" && r.mistakes == mistakes {
				c.fail("must name a host")
			}
		}},
		field{"user", func(c cursor) { h.User = c.string() }},
	)
	if !named && r.mistakes == mistakes {
		c.fail("must name a host")
	}
	return h
}

func (r *reader) typ(name string, c cursor) Type {
	t := Type{Name: name}
	if strings.TrimSpace(name) == "" {
		c.fail("a type needs a name")
	}
	parts := c.tuple("[cores, GiB of memory, \"GPU model,GPU model\"]", 3)
	if parts == nil {
		return t
	}
	t.Cores = int(parts[0].whole(1, maxCores))
	t.Memory = parts[1].gib(1, bytesize.Size.OfMemory)
	t.GPUs = r.gpus(parts[2])
	if slices.ContainsFunc(t.GPUs, shareKey.MatchString) {
		model, share, err := parseSharedGPU(t.GPUs)
		if t.GPUs, t.Share = []string{model}, share; err != nil {
			parts[2].fail("%s", err)
		}
	}
	return t
}

var (
	shareKey = regexp.MustCompile(`(?i)\bshares?\b`)
	// gpuCount splits "1", "count=1" and "1:MODEL". A longer number is a model, such as 3090.
	gpuCount = regexp.MustCompile(`^(?:count *= *)?([0-9]{1,2}|all)(?::(.+))?$`)
)

// parseSharedGPU reads the parts of a type's GPUs that ask for a share, in the forms of --gpus.
func parseSharedGPU(parts []string) (model string, share int64, err error) {
	const forms = `write "share=8g" or "MODEL,share=8g"`
	for _, part := range parts {
		isOne := true
		if count := gpuCount.FindStringSubmatch(part); count != nil {
			isOne, part = count[1] == "1", count[2]
		}
		key, value, isPair := strings.Cut(part, "=")
		if !isPair && !shareKey.MatchString(part) {
			key, value = "model", part
		}
		switch key, value = strings.TrimSpace(key), strings.Trim(value, `"' `); {
		case !isOne, key == "model" && model != "" && value != "", key == protocol.OptionShare && share > 0:
			return "", 0, errors.New("a type can have a share of only one GPU, and no other GPU beside it: " + forms)
		case key == "model":
			model += value
		case key != protocol.OptionShare:
			return "", 0, fmt.Errorf("%q is neither a GPU model nor a share: %s", part, forms)
		default:
			if share, err = protocol.ParseShare(value); err != nil {
				return "", 0, err
			}
		}
	}
	if share == 0 { // the word was in a model
		return "", 0, errors.New("a share needs a part of its own: " + forms)
	}
	return model, share, nil
}

// gpus splits a comma-separated list into the model of each GPU; "" means no GPUs.
func (r *reader) gpus(c cursor) []string {
	list := c.string()
	if strings.TrimSpace(list) == "" {
		return nil
	}
	models := strings.Split(list, ",")
	for i, m := range models {
		if models[i] = strings.TrimSpace(m); models[i] == "" {
			c.fail("GPU %d of %q has no model", i+1, list)
			return nil
		}
	}
	return models
}

func bufferFields(b *Buffer) []field {
	return []field{
		{"cpu", func(c cursor) { b.Cores = int(c.whole(0, maxCores)) }},
		{"mem", func(c cursor) { b.Memory = c.gib(0, bytesize.Size.OfMemory) }},
		{"disk", func(c cursor) { b.Disk = new(c.gib(0, bytesize.Size.OfDisk)) }},
	}
}
