package main

import (
	"archive/zip"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
)

const (
	wheelSuffix = "-1-py3-none-any.whl"
	// submitScript adds the requirement $1, and imports it in a job on the source, which installs it, and in one on the receiver.
	submitScript = `
cd project; echo "$1" >>requirements.txt
for host in h1 h2; do
  ddocker submit --follow --name "$1-$host" --node $host --packages requirements.txt \
    -e PIP_INDEX_URL="http://$2" -e PIP_TRUSTED_HOST="$2" -e PIP_COMPILE=0 bench-python python3 -c "import $1"
done`
)

// updateEnvironment measures one more small package in an environment that two hosts have. The environment has a wheel for each tree.
func (b *bench) updateEnvironment(ctx context.Context, m *imageLab, of trees) error {
	index, bytes := wheelIndex{}, int64(0)
	for name := range strings.SplitSeq(of.environment, ",") {
		t, err := readTree(filepath.Join(treesAt, name))
		if err != nil {
			return err
		}
		index["tree_"+name], bytes = t, bytes+t.bytes
	}
	address, stop, err := index.serve(m)
	if err != nil {
		return err
	}
	defer stop()

	python, err := filepath.Abs(filepath.Join(treesAt, "python.tar"))
	if err := errors.Join(err, m.setLink(ctx, noLimit)); err != nil {
		return err
	}
	b.say("installing %d MB", bytes/1e6)
	const first = `docker import -c "ENV PATH=/usr/bin" "$3" bench-python; mkdir project; printf "%s\n" "${@:4}" >project/requirements.txt` + submitScript
	args := []string{uniqueName("first"), address, python}
	for name := range index {
		args = append(args, name)
	}
	if err := m.shell(ctx, sourceHost, first, args...); err != nil {
		return err
	}

	m.costs = map[step]*stepCost{}
	for _, link := range b.imageLinks() {
		if err := m.setLink(ctx, link); err != nil {
			return err
		}
		update := step{"one more package", link}
		for range b.imageSamples() {
			if err := m.time(ctx, update, receiverHost, sourceHost, submitScript, uniqueName("small"), address); err != nil {
				return err
			}
		}

		cost, mostSeconds, mostPercent := m.costs[update], 0.0, 0.0
		if of == largeTrees && link == gigabit {
			mostSeconds, mostPercent = 20, 1
		}
		b.limited(fmt.Sprintf("%d MB, %s: one more package, until a job has run on a second host", bytes/1e6, link), cost.median()/1000, "%.1f s", mostSeconds, cost.String())
		b.limited("  bytes that this host receives ÷ the environment, the most", 100*cost.received.quantile(1)*1e6/float64(bytes), "%.2f %%", mostPercent, cost.received.String())
	}

	if err := empty(ctx, m.agents[:1]); err != nil {
		return err
	}
	return errors.Join(m.pruneGenerated(ctx), m.shell(ctx, sourceHost, "rm -r project; ddocker rmi bench-python"))
}

// wheelIndex is an index of Python packages. It has the files of each tree under the tree's name, and an empty package under any other.
type wheelIndex map[string]tree

// serve answers at this machine's address in the lab's network.
func (x wheelIndex) serve(m *imageLab) (address string, stop func(), err error) {
	network, err := os.ReadFile(filepath.Join(m.lab.Dir, "net"))
	if err != nil {
		return "", nil, err
	}
	listener, err := net.Listen("tcp", strings.TrimSpace(string(network))+".254:0")
	if err != nil {
		return "", nil, err
	}

	server := &http.Server{Handler: x}
	go func() { _ = server.Serve(listener) }()                          // pip reports a failure
	return listener.Addr().String(), func() { _ = server.Close() }, nil // no request is left
}

// ServeHTTP packs a wheel while it sends it, so that it needs no disk space.
func (x wheelIndex) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, isWheel := strings.CutSuffix(path.Base(r.URL.Path), wheelSuffix)
	if !isWheel {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, `<!DOCTYPE html><a href="%[1]s">%[1]s</a>`, strings.ReplaceAll(name, "-", "_")+wheelSuffix)
		return
	}
	if err := writeWheel(w, name, x[name]); err != nil {
		fmt.Fprintln(os.Stderr, "bench: send a wheel:", err)
	}
}

func writeWheel(to io.Writer, name string, t tree) error {
	wheel, info := zip.NewWriter(to), name+"-1.dist-info/"
	var record [][]string
	add := func(path string, write func(io.Writer) error) error {
		record = append(record, []string{path, "", ""})
		file, err := wheel.CreateHeader(&zip.FileHeader{Name: path, Method: zip.Store})
		if err != nil {
			return err
		}
		return write(file)
	}
	addText := func(path, text string) error {
		return add(path, func(file io.Writer) error {
			_, err := io.WriteString(file, text)
			return err
		})
	}

	for _, f := range t.files {
		if err := add(name+"/tree/"+f.path, func(file io.Writer) error { return copyFile(file, filepath.Join(t.dir, f.path)) }); err != nil {
			return err
		}
	}
	return errors.Join(
		addText(name+"/__init__.py", ""),
		addText(info+"METADATA", "Metadata-Version: 2.1\nName: "+name+"\nVersion: 1\n"),
		addText(info+"WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"),
		add(info+"RECORD", func(file io.Writer) error { return csv.NewWriter(file).WriteAll(record) }),
		wheel.Close(),
	)
}
