// Package raftbank is a client for the HTTP gateways of a raftbank cluster, a replicated double-entry ledger.
//
// Every write takes an id, its idempotency key: 1 to 64 characters from a-z A-Z 0-9 . _ : and -. The ledger executes
// each id at most once, and ids never expire. A call retries under that id, on each gateway in turn, until its context
// ends or its timeout expires. Then it returns an [*Error], whose [Kind] says what became of the request.
//
// The package raftbank/raftbanktest starts a throwaway ledger for tests.
package raftbank

import (
	"context"
	"crypto/tls"
	"maps"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"time"
)

const defaultTimeout = 30 * time.Second

var (
	headerName     = regexp.MustCompile(`^[\w.-]+$`)
	reservedHeader = regexp.MustCompile(`(?i)^(accept|accept-encoding|authorization|connection|content-.*|expect|host|` +
		`idempotency-key|last-event-id|raftbank-cluster|transfer-encoding|upgrade)$`)
)

// Options configure a [Client]. URLs and Token are required.
type Options struct {
	// URLs are gateways of one cluster, such as https://bank.example:8645. The next takes over when one is
	// unreachable, silent or returns a server error.
	URLs []string
	// Token is a secret from `raftbank-httpd token add`.
	Token string
	// Timeout is how long a call retries, unless its context ends earlier. It applies to each page of a list and to
	// each part of a long batch. Default: 30 seconds.
	Timeout time.Duration
	// TLS can hold a private certificate authority in RootCAs, and a client certificate.
	TLS *tls.Config
	// Dialer can set a resolver or a local address.
	Dialer *net.Dialer
	// InsecurePlaintext allows http:// beyond loopback, which exposes the token. It is for a development container.
	InsecurePlaintext bool
	// Cluster is the id that `bankctl status` shows. Gateways of any other cluster execute nothing for this client.
	// Without it, the client stays with the first cluster that it reaches, and stops writing if two of its URLs serve
	// different clusters.
	Cluster string
}

// Client is safe for concurrent use. Share one between all calls, so that it knows which gateway has failed.
type Client struct {
	gateways *gateways
	streams  *streams
	timeout  time.Duration
	isDryRun bool
	headers  http.Header
	// badHeader fails every call of a view that was given an invalid header.
	badHeader *Error
}

// New checks the options. It does not connect.
func New(options Options) (*Client, error) {
	if options.Timeout == 0 {
		options.Timeout = defaultTimeout
	}
	if options.Timeout < time.Millisecond {
		return nil, invalid("bad_argument", "the timeout is %v, but must be at least a millisecond", options.Timeout)
	}
	gateways, err := newGateways(options)
	if err != nil {
		return nil, err
	}
	return &Client{gateways: gateways, streams: &streams{}, timeout: options.Timeout}, nil
}

// DryRun returns a view of the client whose writes return what they would, but record nothing and leave their id free.
func (c *Client) DryRun() *Client {
	view := *c
	view.isDryRun = true
	return &view
}

// WithHeaders returns a view of the client whose calls also send these HTTP headers, such as traceparent. A view is
// cheap, because it shares the client's connections. An invalid header makes its calls fail with [WrongUsage].
func (c *Client) WithHeaders(headers map[string]string) *Client {
	view := *c
	view.headers = http.Header{}
	maps.Copy(view.headers, c.headers)
	for name, value := range headers {
		// The error shows no value, because a value may be a secret.
		if !headerName.MatchString(name) || !isPrintable(value) {
			view.badHeader = invalid("bad_argument", "the header %s has an invalid name or value", quoted(name))
		} else if reservedHeader.MatchString(name) {
			view.badHeader = invalid("bad_argument", "the header %s is reserved for the client", quoted(name))
		}
		view.headers.Set(name, value)
	}
	return &view
}

// Close ends every [Client.Events] and closes the idle connections. Calls in flight finish, and a later one reconnects.
// It does nothing to the views that [Client.DryRun] and [Client.WithHeaders] return.
func (c *Client) Close() {
	if c.isDryRun || c.headers != nil {
		return
	}
	c.streams.stopAll()
	for _, link := range c.gateways.links {
		link.pool.dropIdle()
	}
}

// Call is a request to any route of the HTTP API.
type Call struct {
	// Path starts with /v1/, and is already escaped.
	Path  string
	Query url.Values
	// ID makes the call a write, and is its idempotency key.
	ID string
	// Body is encoded as JSON and sent as it is. A capture or a refund without an amount moves the whole remainder.
	Body any
}

// Call reaches the routes that have no method, with the same retries and errors. It decodes the response into result,
// as [encoding/json.Unmarshal] does. For /v1/export, result is a *string; a download that breaks off is repeated.
func (c *Client) Call(ctx context.Context, call Call, result any) error {
	path, isAPI := strings.CutPrefix(call.Path, "/v1/")
	switch {
	case !isAPI || strings.ContainsAny(path, "?# "):
		return invalid("bad_argument", "the path %q must start with /v1/, and have no query", call.Path)
	case path == "events" || path == batchPath:
		return invalid("bad_argument", "use Events and Transfers for %s", call.Path)
	case call.Query.Has("dry_run"):
		return invalid("bad_argument", "use DryRun in place of the parameter dry_run")
	case result != nil && (reflect.TypeOf(result).Kind() != reflect.Pointer || reflect.ValueOf(result).IsNil()):
		return invalid("bad_argument", "the result must be a pointer, or nil to ignore the response")
	case call.ID == "" && call.Body == nil:
		return c.read(ctx, path, call.Query, result)
	}
	if call.Body == nil {
		call.Body = struct{}{}
	}
	done, err := c.post(ctx, call.ID, path, call.Query, call.Body)
	if err != nil {
		return err
	}
	if result == nil {
		return nil
	}
	if err := decode(done.body, result); err != nil {
		if c.isDryRun {
			return invalid("bad_argument", "the dry run's response does not fit the result: %v", err).of(call.ID)
		}
		// The only kind that does not say that the write had no effect.
		message := "the write succeeded, but its response does not fit the result: " + err.Error()
		return &Error{Kind: Unknown, Code: "malformed", ID: call.ID, Message: message, cause: err}
	}
	return nil
}

func (c *Client) read(ctx context.Context, path string, query url.Values, result any) error {
	get := request{target: target(path, query)}
	text, isText := result.(*string)
	if path == "export" {
		if !isText {
			return invalid("bad_argument", "the result of an export must be a *string")
		}
		get = request{target: target(path, with(query, "framed", "true")), isFile: true}
	}
	read := &operation{}
	c.settle(ctx, []*operation{read}, func([]*operation) request { return get }, nil)
	switch {
	case read.err != nil:
		return read.err
	case isText:
		*text = string(read.body)
	case result != nil:
		if err := decode(read.body, result); err != nil {
			return &Error{Kind: WrongUsage, Code: "malformed", Message: "unexpected response: " + err.Error(), cause: err}
		}
	}
	return nil
}

func (c *Client) post(ctx context.Context, id, path string, query url.Values, body any) (*operation, error) {
	encoded, err := encode(id, body)
	if err != nil {
		return nil, err
	}
	post := request{target: c.writeTarget(path, query), id: id, body: encoded}
	write := &operation{id: id, isWrite: !c.isDryRun}
	c.settle(ctx, []*operation{write}, func([]*operation) request { return post }, nil)
	if write.err != nil {
		return nil, write.err
	}
	return write, nil
}

func (c *Client) writeTarget(path string, query url.Values) string {
	if c.isDryRun {
		query = with(query, "dry_run", "true")
	}
	return target(path, query)
}
