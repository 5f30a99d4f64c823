package raftbank

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
)

const headStartMax = 5 * time.Second

// retries are the attempts of one call, by the rules in docs/guide/integration.md. A slow attempt keeps running while
// the next gateway is tried.
type retries struct {
	client                   *Client
	schedule                 *schedule
	deadline, throttledUntil time.Time
	running                  []*attempt
	ended                    chan *attempt
}

// attempt is one request to one gateway, in a goroutine of its own.
type attempt struct {
	slot       *slot
	operations []*operation
	cancel     context.CancelFunc
	deadline   time.Time
	// A download outlasts the deadline for as long as it never pauses for this long.
	silence  time.Duration
	activeAt atomic.Pointer[time.Time]
	// isSent means that a write may have left.
	isSent atomic.Bool

	response *response
	failure  *failure
}

func (a *attempt) markActive() {
	now := time.Now()
	a.activeAt.Store(&now)
}

// settle makes attempts until every operation is settled or time is up. build makes the request for those that are
// not. If intercept returns true for a final response, settle returns and the operations do not see it.
func (c *Client) settle(
	ctx context.Context, open []*operation, build func([]*operation) request, intercept func([]*operation, *response) bool,
) {
	if c.badHeader != nil {
		for _, each := range open {
			err := *c.badHeader
			each.end(err.of(each.id))
		}
		return
	}
	r := &retries{client: c, schedule: newSchedule(c.gateways), ended: make(chan *attempt)}
	defer r.abandon()
	r.deadline = time.Now().Add(c.timeout)
	if own, hasOwn := ctx.Deadline(); hasOwn && own.Before(r.deadline) {
		r.deadline = own
	}
	timeout := time.Until(r.deadline)
	// An attempt that begins shortly before the end would only make unknown what was not executed.
	lastStart := r.deadline.Add(-min(timeout/4, time.Second))
	lead := min(timeout/time.Duration(4*len(c.gateways.links)), headStartMax)
	for isFirst := true; len(open) > 0 && ctx.Err() == nil; isFirst = false {
		pause := r.pause(lead)
		var due <-chan time.Time
		switch hasTime := isFirst || pause < time.Until(lastStart); {
		case hasTime && pause == 0:
			r.start(ctx, open, build(open))
			continue
		case hasTime:
			due = time.After(pause)
		case len(r.running) == 0:
			return
		}
		select {
		case ended := <-r.ended:
			isFinal := r.reschedule(ended)
			if isFinal && ended.failure == nil && intercept != nil && intercept(ended.operations, ended.response) {
				return
			}
			r.deliver(ended, isFinal)
			open = unsettled(open)
		case <-due:
		case <-ctx.Done():
		}
	}
	r.abandon()
	for _, each := range open {
		each.aborted(ctx)
	}
}

// pause is the time until the next attempt. Each running attempt has a head start of lead.
func (r *retries) pause(lead time.Duration) time.Duration {
	pause := max(0, time.Until(r.schedule.next().due), time.Until(r.throttledUntil))
	for _, each := range r.running {
		pause = max(pause, lead-time.Since(*each.activeAt.Load()))
	}
	return pause
}

func (r *retries) start(ctx context.Context, operations []*operation, request request) {
	ctx, cancel := context.WithCancel(ctx)
	slot := r.schedule.next()
	next := &attempt{slot: slot, operations: operations, cancel: cancel, deadline: r.deadline, silence: r.client.timeout}
	// Only a gateway's oldest attempt has the whole timeout, so that attempts do not pile up there.
	isSpare := slices.ContainsFunc(r.running, func(each *attempt) bool { return each.slot == slot })
	if isSpare && time.Until(r.deadline) > silentPause {
		next.deadline = time.Now().Add(silentPause)
	}
	next.markActive()
	request.headers = r.client.headers
	r.schedule.started(slot)
	r.running = append(r.running, next)
	go func() {
		defer cancel()
		next.response, next.failure = r.client.gateways.send(ctx, request, next)
		r.ended <- next
	}()
}

// reschedule returns whether the attempt's result is final, so that no other gateway needs to be heard.
func (r *retries) reschedule(ended *attempt) bool {
	r.running = slices.DeleteFunc(r.running, func(each *attempt) bool { return each == ended })
	response := ended.response
	switch {
	case ended.failure != nil && !ended.failure.isUntrusted():
		r.schedule.failed(ended.slot, 0)
		return false
	case ended.failure != nil || r.needsSecondOpinion(response):
		return r.schedule.rejected(ended.slot, ended.failure) && len(r.running) == 0
	case response.isTemporary():
		if response.status == http.StatusTooManyRequests && response.isFromGateway {
			r.throttledUntil = time.Now().Add(response.retryAfter)
		}
		r.schedule.failed(ended.slot, response.retryAfter)
		return false
	}
	r.abandon()
	r.client.gateways.current.Store(ended.slot.link)
	// It may be a proxy's after all.
	if response.status == http.StatusForbidden && response.cluster == "" {
		r.client.gateways.leave(ended.slot.link)
	}
	return true
}

func (r *retries) needsSecondOpinion(response *response) bool {
	isInvalid := slices.Contains([]int{400, 403, 404}, response.status)
	isSentElsewhere := slices.ContainsFunc(r.running, func(each *attempt) bool { return each.isSent.Load() })
	return response.isRejection() || (isInvalid && isSentElsewhere)
}

func (r *retries) deliver(ended *attempt, isFinal bool) {
	for at, each := range ended.operations {
		switch {
		case each.isSettled:
		case ended.failure != nil:
			each.lost(ended.failure, isFinal)
		default:
			if len(ended.response.rows) > 0 && len(r.running) > 0 {
				each.doubt()
			}
			each.received(ended.response, at, ended.isSent.Load(), isFinal)
		}
	}
}

// abandon waits for the cancelled attempts, because only then is it certain whether they were sent.
func (r *retries) abandon() {
	for _, each := range r.running {
		each.cancel()
		// Also after a cancellation: with short-lived contexts, a gateway that hangs would otherwise get every call.
		r.client.gateways.leave(each.slot.link)
	}
	for range r.running {
		if ended := <-r.ended; ended.isSent.Load() {
			for _, each := range ended.operations {
				each.doubt()
			}
		}
	}
	r.running = nil
}
