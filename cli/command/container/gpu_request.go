package container

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ddocker/cli/table"
	"ddocker/protocol"
	"ddocker/protocol/bytesize"
)

const gpusUsage = "Number of GPUs, such as 2 or all. Also 2:A100, 1,mem=20g (or more), 1,mig=3g.40gb, MODEL,MODEL or device=UUID. 1,share=8g is a part of one GPU"

var (
	// indexList matches several GPUs by their indices, as other programs take them.
	indexList = regexp.MustCompile(`^[\['(]?\d\d?([,; -]+\d\d?)+[\]')]?$`)
	// bareMemory matches the key mem without its equals sign.
	bareMemory = regexp.MustCompile(`^mem($|[ >:])`)
)

// GpuRequest is one of docker's device requests. The conditions by which the cluster chooses the
// GPUs are among its options.
type GpuRequest struct {
	Count        int // -1: all
	Devices      []string
	driver       string
	capabilities []string
	Options      map[string]string
}

// ParseGPUs parses the value of --gpus. It accepts docker's forms, and those that name models,
// memory, shares and MIG profiles.
func ParseGPUs(text string) ([]GpuRequest, error) {
	in := csv.NewReader(strings.NewReader(text))
	in.LazyQuotes = true // as in 2:"TITAN Xp"
	fields, err := in.Read()
	if errors.Is(err, io.EOF) {
		return nil, errors.New(`the value is empty: write "all", a number, or a number and a model such as 1:"TITAN Xp"`)
	}
	if err != nil {
		return nil, err
	}
	one := GpuRequest{Options: map[string]string{}}
	seen := map[string]bool{}
	var bare []string
	for _, field := range fields {
		if field = strings.TrimSpace(field); field == "" {
			return nil, errors.New("the value has an empty part between its commas")
		}
		key, value, ok := strings.Cut(field, "=")
		if !ok && bareMemory.MatchString(field) {
			return nil, errors.New(`write mem=20g for a GPU with 20g or more. If you typed mem>=20g without quotes, the shell has made a file named "=20g"`)
		}
		if !ok {
			bare = append(bare, field)
			continue
		}
		if key, value = strings.TrimSpace(key), strings.TrimSpace(value); key == "mem>" {
			key = "mem"
		}
		if seen[key] {
			return nil, fmt.Errorf("gpu request key '%s' can be specified only once", key) // docker's own text
		}
		seen[key] = true
		if err := one.set(key, value, field); err != nil {
			return nil, err
		}
	}
	return one.counted(bare, seen["count"])
}

// set stores one KEY=VALUE pair; field is the whole pair, for errors.
func (r *GpuRequest) set(key, value, field string) (err error) {
	if value == "" {
		return fmt.Errorf("gpu request key '%s' has no value", key)
	}
	switch key {
	case "model", "mig", protocol.OptionShare:
		r.Options[key] = value
	case "mem":
		if n, err := bytesize.ParseMemory(value); err != nil || n <= 0 {
			return fmt.Errorf("invalid memory (%s): write a size such as mem=20g", value)
		}
		r.Options[key] = strings.TrimRight(value, "iI") // the hash of a stored job has 20Gi as 20G
	case "device":
		r.Devices = strings.FieldsFunc(value, func(c rune) bool { return c == ',' || c == ';' })
	case "driver":
		r.driver = value
	case "count":
		r.Count, err = gpuCount(value)
	case "capabilities":
		r.capabilities = strings.Split(value, ",")
	case "options":
		pairs, err := csv.NewReader(strings.NewReader(value)).Read()
		if err != nil {
			return fmt.Errorf("failed to read gpu options: %w", err)
		}
		for _, pair := range pairs {
			name, value, _ := strings.Cut(pair, "=")
			r.Options[name] = value
		}
	default:
		return fmt.Errorf("unexpected key '%s' in '%s': the keys are model, mem, share, mig, device, count, driver, capabilities and options", key, field)
	}
	return err
}

// counted returns the requests for the words without a key: one word is a number of GPUs, with or
// without a model; several words are one model each. The parameter counted reports whether there
// was a count=N.
func (r *GpuRequest) counted(bare []string, counted bool) ([]GpuRequest, error) {
	switch {
	case len(bare) > 0 && counted:
		return nil, errors.New("gpu request key 'count' can be specified only once")
	case len(r.Devices) > 0 && (len(bare) > 0 || counted):
		return nil, fmt.Errorf("a number of GPUs and device=ID exclude each other: write %q for several devices", "device="+strings.Join(append(slices.Clone(r.Devices), bare...), ";"))
	case indexList.MatchString(strings.Join(bare, ",")):
		return nil, errors.New("--gpus takes a number of GPUs, not their indices, because the cluster chooses free ones: for two GPUs, write --gpus 2. In the container they are 0 and 1")
	case len(bare) == 0:
		if !counted && len(r.Devices) == 0 {
			r.Count = 1
		}
		return []GpuRequest{*r}, nil
	}
	var all []GpuRequest
	for _, word := range bare {
		one := *r
		one.Options = maps.Clone(r.Options)
		number, model, named := strings.Cut(word, ":")
		if !named && len(bare) > 1 {
			number, model = "1", word
		}
		var err error
		if one.Count, err = gpuCount(number); err != nil {
			return nil, err
		}
		if model = strings.Trim(model, `" `); model != "" {
			if _, twice := one.Options["model"]; twice {
				return nil, errors.New("gpu request key 'model' can be specified only once")
			}
			one.Options["model"] = model
		}
		_, err = gpuCount(model)
		isCount := err == nil && (len(model) < 3 || model == "all") // "1:2" and "1,2", but not "1:3090"
		if isCount || named && (model == "" || one.Count < 0) {
			return nil, fmt.Errorf(`'%s' is not a number and a model: write N:MODEL such as 1:"TITAN Xp"`, word)
		}
		all = append(all, one)
	}
	return all, nil
}

func gpuCount(text string) (int, error) {
	if text == "all" {
		return -1, nil
	}
	n, err := strconv.Atoi(text)
	if part, notNumber := strconv.ParseFloat(text, 64); notNumber == nil && part > 0 && part < 1 {
		return 0, fmt.Errorf("invalid count (%s): ask for a part of a GPU by its memory, such as 1,share=8g", text)
	}
	if err != nil {
		return 0, fmt.Errorf(`invalid count (%s): value must be either "all" or an integer. To ask for a model, write N:MODEL such as 1:"TITAN Xp"`, text)
	}
	return max(n, -1), nil
}

// docker returns the request in the form that docker's own flag parses.
func (r *GpuRequest) docker() string {
	var fields []string
	if len(r.Devices) > 0 {
		fields = append(fields, "device="+strings.Join(r.Devices, ","))
	} else {
		fields = append(fields, "count="+strconv.Itoa(r.Count))
	}
	if r.driver != "" {
		fields = append(fields, "driver="+r.driver)
	}
	if len(r.capabilities) > 0 {
		fields = append(fields, "capabilities="+strings.Join(r.capabilities, ","))
	}
	if len(r.Options) > 0 {
		var pairs []string
		for _, key := range table.SortedKeys(r.Options) {
			pairs = append(pairs, key+"="+r.Options[key])
		}
		fields = append(fields, "options="+csvLine(pairs))
	}
	return csvLine(fields)
}

func csvLine(fields []string) string {
	var b strings.Builder
	w := csv.NewWriter(&b)
	w.Write(fields) // cannot fail: it writes to memory
	w.Flush()
	return strings.TrimSuffix(b.String(), "\n")
}

// Device returns the request as it stands in the body of a create request.
func (r *GpuRequest) Device() container.DeviceRequest {
	request := container.DeviceRequest{
		Driver: r.driver, Count: r.Count, DeviceIDs: r.Devices,
		Capabilities: [][]string{append(slices.Clone(r.capabilities), "gpu")},
	}
	if len(r.Options) > 0 {
		request.Options = r.Options
	}
	return request
}

// gpuFlag adds this program's forms to docker's own --gpus flag.
type gpuFlag struct {
	pflag.Value
	isZero bool // the last value asks for no GPU
}

// Set parses text and passes the requests on to docker's flag in docker's form.
func (f *gpuFlag) Set(text string) error {
	requests, err := ParseGPUs(text)
	if err != nil {
		return err
	}
	f.isZero = len(requests) == 1 && requests[0].Count == 0 && len(requests[0].Devices) == 0

	for i := range requests {
		if err := f.Value.Set(requests[i].docker()); err != nil {
			return err
		}
	}
	return nil
}

// ExtendGPUs lets a command of docker's accept this program's forms of --gpus.
func ExtendGPUs(c *cobra.Command) {
	if f := c.Flags().Lookup("gpus"); f != nil {
		f.Value, f.Usage = &gpuFlag{Value: f.Value}, gpusUsage
	}
}
