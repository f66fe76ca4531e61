package apiclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/docker/docker/client"
	"github.com/docker/go-units"
	moby "github.com/moby/moby/client"

	"ddocker/cli/access"
	"ddocker/protocol"
)

const (
	// ReadTimeout bounds a request that only reads.
	ReadTimeout = 30 * time.Second
	// ChangeTimeout bounds a request that changes something: it may wait for a container to stop or
	// for an image to be written.
	ChangeTimeout = 10 * time.Minute
	// historyTimeout bounds a list with ended containers or their code, which may have the jobs of years.
	historyTimeout = 10 * time.Minute
	// AnswerLimit bounds the part of a response that is kept in memory, in bytes.
	AnswerLimit = protocol.MaxListSize
	// AtOnce is how many requests a command for many containers sends at the same time. Over ssh each needs a
	// connection, and sshd takes ten new ones at once.
	AtOnce = 8
	// AgentName is the host name of the agent in URLs. It is never resolved: the dialer knows the
	// address.
	AgentName = "ddocker"
)

// Creator is a client of Docker's API that checks each create before it sends it.
type Creator interface {
	moby.APIClient
	// Check returns the error with which ContainerCreate would refuse to send the request.
	Check(request moby.ContainerCreateOptions) error
}

// Connection is one command's connection to the agents. It dials on first use.
type Connection struct {
	Docker    *client.Client // for Docker's own routes
	Creator   Creator        // for creates, whose types are those of docker's flags
	HTTP      *http.Client   // for ddocker's own routes, and where Docker's types lack fields
	UserAgent string         // User-Agent of this program
	// Variables is what send puts into protocol.HeaderVariables.
	Variables string
}

// Send sends a request and returns the response, whose body the caller must close. Statuses of 400
// and above become an *APIError.
func (c *Connection) Send(ctx context.Context, method, path string, query url.Values, body []byte) (*http.Response, error) {
	target := url.URL{Scheme: "http", Host: AgentName, Path: path, RawQuery: query.Encode()}
	request, err := http.NewRequestWithContext(ctx, method, target.String(), bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("ask the cluster: %w", err)
	}
	return c.Do(request)
}

// Do is send for a request that the caller has made.
func (c *Connection) Do(request *http.Request) (*http.Response, error) {
	limitPrune(request)
	request.Header.Set("User-Agent", c.UserAgent)
	if c.Variables != "" {
		request.Header.Set(protocol.HeaderVariables, c.Variables)
	}
	answer, err := c.HTTP.Do(request)
	if err != nil {
		return nil, fmt.Errorf("ask the cluster for %s: %w", request.URL.Path, err)
	}
	if answer.StatusCode < http.StatusBadRequest {
		return answer, nil
	}
	defer answer.Body.Close()
	return nil, readRefusal(answer)
}

func readRefusal(answer *http.Response) error {
	text, err := io.ReadAll(io.LimitReader(answer.Body, 1<<20))
	if err != nil {
		return fmt.Errorf("read the cluster's refusal: %w", err)
	}
	var refusal struct{ Message string }
	if json.Unmarshal(text, &refusal) != nil || refusal.Message == "" {
		refusal.Message = cmp.Or(strings.TrimSpace(string(text)), answer.Status)
	}
	return &APIError{answer.StatusCode, protocol.Kind(answer.Header.Get(protocol.HeaderRefusal)), strings.TrimSpace(refusal.Message)}
}

// Read sends a request and returns the body of the response.
func (c *Connection) Read(ctx context.Context, method, path string, query url.Values, body []byte) ([]byte, error) {
	_, text, err := c.ask(ctx, ReadTimeout, method, path, query, body)
	return text, err
}

// ask sends a request and returns the headers and the body of the response.
func (c *Connection) ask(ctx context.Context, limit time.Duration, method, path string, query url.Values, body []byte) (http.Header, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	answer, err := c.Send(ctx, method, path, query, body)
	if err != nil {
		return nil, nil, err
	}
	defer answer.Body.Close()
	RecordHead(answer)
	text, err := io.ReadAll(io.LimitReader(answer.Body, AnswerLimit+1))
	if err != nil {
		return nil, nil, fmt.Errorf("read the answer of %s: %w", path, err)
	}
	if len(text) > AnswerLimit {
		return nil, nil, fmt.Errorf("the answer of %s is larger than %s", path, units.BytesSize(AnswerLimit))
	}
	return answer.Header, text, nil
}

// Get decodes the JSON response of a GET request into value.
func (c *Connection) Get(ctx context.Context, path string, query url.Values, value any) error {
	return c.Decode(ctx, http.MethodGet, path, query, value)
}

// Decode sends a request and decodes the JSON response into value.
func (c *Connection) Decode(ctx context.Context, method, path string, query url.Values, value any) error {
	text, err := c.Read(ctx, method, path, query, nil)
	if err != nil {
		return err
	}
	return Understand(path, text, value)
}

// Understand decodes the JSON response of path into value.
func Understand(path string, text []byte, value any) error {
	if err := json.Unmarshal(text, value); err != nil {
		return fmt.Errorf("understand the answer of %s: %w", path, err)
	}
	return nil
}

// OpenRaw sends a request whose connection becomes a raw stream.
func (c *Connection) OpenRaw(ctx context.Context, path string, query url.Values) (access.Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, ReadTimeout)
	defer cancel()
	target := url.URL{Scheme: "http", Host: AgentName, Path: path, RawQuery: query.Encode()}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target.String(), nil)
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"User-Agent": {c.UserAgent}, "Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	answer, err := c.HTTP.Do(request)
	if err != nil {
		return nil, err
	}
	if stream, ok := answer.Body.(access.Stream); ok {
		return stream, nil
	}
	defer answer.Body.Close()
	return nil, readRefusal(answer)
}

// AwaitAnswer posts a request that may take long, and decodes the answer.
func (c *Connection) AwaitAnswer(ctx context.Context, path string, query url.Values, body []byte, value any) error {
	answer, err := c.Send(ctx, http.MethodPost, path, query, body)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, AnswerLimit))
	if err != nil {
		return err
	}
	return Understand(path, text, value)
}

// Delete sends a DELETE that may take long.
func (c *Connection) Delete(ctx context.Context, path string, query url.Values) error {
	ctx, cancel := context.WithTimeout(ctx, ChangeTimeout)
	defer cancel()
	answer, err := c.Send(ctx, http.MethodDelete, path, query, nil)
	if err != nil {
		return err
	}
	RecordHead(answer)
	return answer.Body.Close()
}

// SendPatiently sends a POST request without a time limit, and discards the body of the response.
func (c *Connection) SendPatiently(ctx context.Context, path string, query url.Values) error {
	answer, err := c.Send(ctx, http.MethodPost, path, query, nil)
	if err != nil {
		return err
	}
	RecordHead(answer)
	return answer.Body.Close()
}

// Forced returns the query for the flag --force.
func Forced(force bool) url.Values {
	if force {
		return url.Values{"force": {"1"}}
	}
	return nil
}
