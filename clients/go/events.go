package raftbank

import (
	"cmp"
	"context"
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

var errStreamEnded = errors.New("the gateway closed the stream")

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
	// HoldMetadata is that of the hold that it captures, adjusts, voids or expires.
	HoldMetadata map[string]string `json:"hold_metadata,omitempty"`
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
	Account Filter
	// UntilCaughtUp ends the stream after every write that was acknowledged before it began.
	UntilCaughtUp bool
	// CaughtUpAt receives the cursor at which such a stream has ended, unless it fails or the loop leaves it early.
	// Store it like an event's, so that the next poll skips the blocks that had no event for this stream.
	CaughtUpAt *string
	// Silence is how long a connection may be silent before it is replaced. Default: 30 seconds.
	Silence time.Duration
	// Resume makes an empty After an error. Set it whenever After comes from storage: a file that was cut off must
	// not deliver every event again.
	Resume bool
}

// Events iterates over events, each once and in the order of the chain. It reconnects as needed, and logs why at
// [slog.LevelDebug].
//
// An error is the last element: [WrongUsage] with the code unknown_cursor if After is not in this ledger, as after a
// restore, and [NotExecuted] if ctx ends or a stream cannot catch up. A client that was running before the restore gets
// [NotExecuted] with the code other_cluster instead. [Client.Close] ends a stream that would go on forever without an
// error.
func (c *Client) Events(ctx context.Context, options EventOptions) iter.Seq2[Event, error] {
	clientOpen := c.streams.open()
	if options.Silence <= 0 {
		options.Silence = defaultSilence
	}
	return func(yield func(Event, error) bool) {
		cursor := strings.TrimSpace(options.After)
		// As from a truncated file. Starting over would deliver every event again.
		if cursor == "" && (options.After != "" || options.Resume) {
			yield(Event{}, invalid("bad_cursor", "the stored cursor in After is blank"))
			return
		}
		query, err := filtered(with(nil, "from", strconv.FormatUint(options.From, 10)),
			criterion{"Account", "account", options.Account})
		if err != nil {
			yield(Event{}, err)
			return
		}
		if options.UntilCaughtUp {
			query.Set("follow", "false")
		}
		running, stop := context.WithCancel(ctx)
		defer stop()
		defer context.AfterFunc(clientOpen, stop)()
		if clientOpen.Err() != nil {
			stop()
		}
		stream := &stream{client: c, options: options, target: target("events", query), cursor: cursor, yield: yield,
			schedule: newSchedule(c.gateways)}
		err = stream.run(running)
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
	target  string
	cursor  string
	yield   func(Event, error) bool

	schedule     *schedule
	fatal        *Error
	failingSince time.Time
	attempts     attempts
}

// attempts are those to connect since a stream last opened.
type attempts struct {
	since     time.Time
	links     map[*link]bool
	rejection *Error
}

func (s *stream) run(ctx context.Context) *Error {
	if strings.ContainsFunc(s.cursor, func(each rune) bool { return each <= ' ' || each > '~' }) {
		return invalid("bad_cursor", "%s is not an event's cursor", quoted(s.cursor))
	}
	if s.client.badHeader != nil {
		return s.client.badHeader
	}
	for ctx.Err() == nil {
		slot := s.schedule.next()
		if s.attempts.links == nil {
			s.attempts = attempts{since: time.Now(), links: map[*link]bool{}}
		}
		s.attempts.links[slot.link] = true
		failed := s.connect(ctx, slot.link)
		if failed == nil {
			return s.fatal
		}
		if err := s.reschedule(ctx, slot, failed); err != nil {
			return err
		}
		// The other gateways may stay unreachable, and so never confirm the rejection.
		isOverdue := len(s.attempts.links) == len(s.schedule.slots) && time.Since(s.attempts.since) >= s.client.timeout
		if s.attempts.rejection != nil && isOverdue && !s.options.UntilCaughtUp && ctx.Err() == nil {
			return s.attempts.rejection
		}
		if s.failingSince.IsZero() {
			s.failingSince = time.Now()
		}
		due := s.schedule.next().due
		pause := max(0, time.Until(due))
		isLate := !due.IsZero() && time.Since(s.failingSince)+pause >= s.client.timeout
		if s.options.UntilCaughtUp && isLate && ctx.Err() == nil {
			message := "the event stream did not catch up: " + failed.Error()
			return &Error{Kind: NotExecuted, Code: "unreachable", Message: message, cause: failed.cause}
		}
		slog.Debug("raftbank: reconnecting the event stream", "error", failed)
		sleep(ctx, pause)
	}
	return &Error{Kind: NotExecuted, Code: "aborted", Message: "the event stream was stopped", cause: ctx.Err()}
}

// connect reads one connection to its end. Unless it fails, the stream is over.
func (s *stream) connect(ctx context.Context, link *link) *failure {
	patience := s.options.Silence
	if s.options.UntilCaughtUp {
		patience = min(patience, s.client.timeout)
	}
	gateways := s.client.gateways
	get := request{target: s.target, cursor: s.cursor, isStream: true}
	get.headers = s.client.headers
	attempt, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(patience, func() { cancel(errSilent) })
	defer watchdog.Stop()
	return link.exchange(attempt, gateways.pinned(get), &progress{isApart: true}, func(incoming *http.Response) error {
		cluster := clusterID(incoming.Header.Get(clusterHeader))
		if mismatch := gateways.checkCluster(link, incoming.StatusCode, cluster); mismatch != nil {
			return turnedAway{mismatch}
		}
		if incoming.StatusCode == http.StatusOK && mediaType(incoming) == eventStream {
			s.attempts = attempts{}
			link.isReported.Store(false)
			return s.deliver(ctx, &watched{body: incoming.Body, watchdog: watchdog, silence: s.options.Silence})
		}
		response, err := readResponse(incoming, incoming.Body, get)
		if err != nil {
			return err
		}
		return turnedAway{response}
	})
}

// turnedAway is a response that is not an event stream.
type turnedAway struct{ *response }

func (t turnedAway) Error() string { return t.reply.asError(t.status).Message }

// reschedule returns an error that no gateway will mend.
func (s *stream) reschedule(ctx context.Context, slot *slot, failed *failure) *Error {
	response, hasResponse := failed.cause.(turnedAway)
	hasOpened := s.attempts.links == nil
	switch {
	case failed.isUntrusted():
		if s.schedule.rejected(slot, failed.reason()) {
			return &Error{Kind: WrongUsage, Code: "untrusted_certificate", Message: failed.Error(), cause: failed.cause}
		}
	case hasOpened && (ctx.Err() != nil || errors.Is(failed.cause, errStreamEnded)):
		// The gateway has not failed, so the calls stay with it.
		slot.pause(0)
	case !hasResponse:
		s.schedule.failed(slot, 0, failed.reason())
	case response.reply.Code == otherCluster:
		s.client.gateways.noteConflict(slot.link)
		s.attempts.rejection = &Error{Kind: NotExecuted, Code: otherCluster, Message: response.Error()}
		if s.schedule.rejected(slot, response.reason()) {
			return s.attempts.rejection
		}
	case isTemporaryStatus(response.status):
		s.schedule.failed(slot, min(response.retryAfter, s.options.Silence), response.reason())
	default:
		problem := response.reply.asError(response.status)
		problem.Kind = WrongUsage
		if (response.status >= 400 && !response.isRejection()) || s.schedule.rejected(slot, response.reason()) {
			return problem
		}
		s.attempts.rejection = problem
	}
	return nil
}

func (s *stream) deliver(ctx context.Context, body *watched) error {
	why := errStreamEnded
	for message, err := range serverSentEvents(body) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		switch message.name {
		case "caught_up":
			if s.options.CaughtUpAt != nil {
				*s.options.CaughtUpAt = cmp.Or(message.id, s.cursor)
			}
			return nil
		case "unavailable":
			why = fmt.Errorf("the gateway is unavailable: %s", message.data)
		case "":
			event := Event{Last: true}
			if err := decode(message.data, &event); err != nil {
				// Another connection would bring the same event.
				s.fatal = &Error{Kind: WrongUsage, Code: "malformed", Message: "unexpected event: " + err.Error(), cause: err}
				return nil
			}
			event.Cursor = message.id
			// The gateway leaves out a value date that is the day of the block in UTC.
			event.Date = cmp.Or(event.Date, event.Time.Time().UTC().Format(time.DateOnly))
			s.schedule.reset()
			s.failingSince = time.Time{}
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
