package raftbank

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	eventStream = "text/event-stream"
	// Keep-alives come every 10 seconds.
	defaultSilence = 30 * time.Second
)

// Event is a request, a step of a committed transaction, or an expired hold. Refused requests are events too.
type Event struct {
	// The ID of a step is such as capture-30/1; see [Event.RequestID].
	Entry
	// Cursor is unique to the event. Store it to resume the stream, and use it to deduplicate.
	Cursor string `json:"cursor"`
	// Movements are the money that it moved. Go by these to follow balances, whatever the verb.
	Movements []Movement `json:"movements"`
	// Hold is the state of the hold that it placed or ended.
	Hold *HoldState `json:"hold"`
	// Transaction is the id of the request of which it is a step, and Step its position there.
	Transaction string `json:"transaction"`
	Step        *int   `json:"step"`
	// Last is false if more events of its request follow in this stream.
	Last bool `json:"last"`
}

// RequestID returns the id to pass to [Client.Request], [Client.Receipt] or a [Refund].
func (e Event) RequestID() string {
	if e.Transaction != "" {
		return e.Transaction
	}
	return e.ID
}

// EventOptions select events. The zero value follows all that the token may read, from the start of the ledger.
type EventOptions struct {
	// After is the cursor of the last event that you processed.
	After string
	// From is the block to start at, without After.
	From uint64
	// Account limits the events to those that concern it.
	Account string
	// UntilCaughtUp ends the stream after every write that was acknowledged before it began.
	UntilCaughtUp bool
	// Silence is how long a connection may be silent before it is replaced. Default: 30 seconds.
	Silence time.Duration
}

// Events iterates over events, each once and in the order of the chain. It reconnects as needed, and logs why at
// [slog.LevelDebug].
//
// An error is the last element: [WrongUsage] with the code unknown_cursor if After is not in this ledger, as after a
// restore, and [NotExecuted] if ctx ends or a stream cannot catch up. [Client.Close] ends a stream that would go on
// forever without an error.
func (c *Client) Events(ctx context.Context, options EventOptions) iter.Seq2[Event, error] {
	clientOpen := c.streams.open()
	if options.Silence <= 0 {
		options.Silence = defaultSilence
	}
	return func(yield func(Event, error) bool) {
		cursor := strings.TrimSpace(options.After)
		// As from a truncated file. Starting over would deliver every event again.
		if cursor == "" && options.After != "" {
			yield(Event{}, invalid("bad_cursor", "After has only white space; leave it empty to start at From"))
			return
		}
		running, stop := context.WithCancel(ctx)
		defer stop()
		defer context.AfterFunc(clientOpen, stop)()
		if clientOpen.Err() != nil {
			stop()
		}
		stream := &stream{client: c, options: options, cursor: cursor, yield: yield}
		err := stream.run(running)
		isClosed := err != nil && err.Code == "aborted" && ctx.Err() == nil
		// A regular end of a finite stream would say that the caller has seen everything.
		if err != nil && (!isClosed || options.UntilCaughtUp) {
			yield(Event{}, err)
		}
	}
}

// stream is one iteration of [Client.Events], across its connections.
type stream struct {
	client  *Client
	options EventOptions
	cursor  string
	yield   func(Event, error) bool

	fatal        *Error
	failures     int
	failingSince time.Time
	retryAfter   time.Duration
}

func (s *stream) run(ctx context.Context) *Error {
	if strings.ContainsFunc(s.cursor, func(each rune) bool { return each <= ' ' || each > '~' }) {
		return invalid("bad_cursor", "%s is not an event's cursor", quoted(s.cursor))
	}
	for ctx.Err() == nil {
		s.retryAfter = 0
		_, failed := s.client.gateways.firstTrusted(func(link *link) *failure { return s.connect(ctx, link) })
		switch {
		case failed == nil:
			return s.fatal
		case failed.isUntrusted():
			return &Error{Kind: WrongUsage, Code: "untrusted_certificate", Message: failed.Error(), cause: failed.cause}
		case ctx.Err() != nil:
			continue
		case s.failures == 0:
			s.failingSince = time.Now()
		}
		if s.options.UntilCaughtUp && time.Since(s.failingSince)+s.retryAfter >= s.client.timeout {
			message := "the event stream did not catch up: " + failed.Error()
			return &Error{Kind: NotExecuted, Code: "unreachable", Message: message, cause: failed.cause}
		}
		slog.Debug("raftbank: reconnecting the event stream", "error", failed)
		sleep(ctx, max(backoff(s.failures), min(s.retryAfter, s.options.Silence)))
		s.failures++
	}
	return &Error{Kind: NotExecuted, Code: "aborted", Message: "the event stream was stopped", cause: ctx.Err()}
}

// connect reads one connection to its end. Unless it fails, the stream is over.
func (s *stream) connect(ctx context.Context, link *link) *failure {
	query := with(nil, "from", strconv.FormatUint(s.options.From, 10), "account", s.options.Account)
	patience := s.options.Silence
	if s.options.UntilCaughtUp {
		query.Set("follow", "false")
		patience = min(patience, s.client.timeout/time.Duration(len(s.client.gateways.links)))
	}
	get := request{target: target("events", query), cursor: s.cursor, isStream: true}
	attempt, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(patience, func() { cancel(errors.New("the connection is silent")) })
	defer watchdog.Stop()
	return link.exchange(attempt, get, func(incoming *http.Response) error {
		if incoming.StatusCode != http.StatusOK || mediaType(incoming) != eventStream {
			return s.turnedAway(incoming, get)
		}
		return s.deliver(ctx, &watched{incoming.Body, watchdog, s.options.Silence})
	})
}

func (s *stream) turnedAway(incoming *http.Response, get request) error {
	response, err := readResponse(incoming, get)
	if err != nil {
		return err
	}
	problem := response.reply.asError(response.status)
	if status := response.status; status == http.StatusRequestTimeout || status == http.StatusTooManyRequests ||
		status >= 500 {
		s.retryAfter = response.retryAfter
		return errors.New(problem.Message)
	}
	problem.Kind = WrongUsage
	s.fatal = problem
	return nil
}

func (s *stream) deliver(ctx context.Context, body *watched) error {
	why := errors.New("the gateway closed the stream")
	for message, err := range serverSentEvents(body) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		switch message.name {
		case "caught_up":
			return nil
		case "unavailable":
			why = fmt.Errorf("the gateway is unavailable: %s", message.data)
		case "":
			event := Event{Last: true}
			if err := json.Unmarshal(message.data, &event); err != nil {
				// Another connection would bring the same event.
				s.fatal = &Error{Kind: WrongUsage, Code: "malformed", Message: "unexpected event: " + err.Error(), cause: err}
				return nil
			}
			event.Cursor = message.id
			// The gateway leaves out a value date that is the day of the block in UTC.
			event.Date = cmp.Or(event.Date, event.Time.Time().UTC().Format(time.DateOnly))
			s.failures = 0
			if !s.yield(event, nil) {
				return nil
			}
		}
		s.cursor = cmp.Or(message.id, s.cursor)
	}
	return why
}

// streams lets [Client.Close] end the streams that exist at that time.
type streams struct {
	mutex   sync.Mutex
	context context.Context
	stop    context.CancelFunc
}

func (s *streams) open() context.Context {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.context == nil {
		s.context, s.stop = context.WithCancel(context.Background())
	}
	return s.context
}

func (s *streams) stopAll() {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.context != nil {
		s.stop()
		s.context = nil
	}
}
