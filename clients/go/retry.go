package raftbank

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"
)

// retries are the attempts of one call, one at a time, by the rules in docs/guide/integration.md.
type retries struct {
	client                   *Client
	schedule                 *schedule
	timeout                  time.Duration
	deadline, throttledUntil time.Time
	// overdue counts the attempts whose connection was taken for dead.
	overdue int
	// hasLeftWrite means that a write that the call has given up may still commit.
	hasLeftWrite bool
	// stale is the answer to fall back on if no gateway has a current one.
	stale *response
}

// settle makes attempts until every operation is settled or time is up. build makes the request for those that are
// not. If intercept returns true for a final response, settle returns and the operations do not see it.
func (c *Client) settle(
	ctx context.Context, open []*operation, build func([]*operation) request,
	intercept func([]*operation, *response) bool,
) {
	if c.badHeader != nil {
		for _, each := range open {
			err := *c.badHeader
			each.end(err.of(each.id))
		}
		return
	}
	r := &retries{client: c, schedule: newSchedule(c.gateways), timeout: c.timeout}
	if own, hasOwn := ctx.Deadline(); hasOwn {
		r.timeout = min(r.timeout, time.Until(own))
	}
	r.deadline = time.Now().Add(r.timeout)
	for slot := r.schedule.next(); slot != nil && ctx.Err() == nil; {
		request := build(open)
		request.headers = c.headers
		ended := r.attempt(ctx, slot, request)
		isFinal := r.reschedule(ctx, ended)
		if isFinal && ended.failure == nil && intercept != nil && intercept(open, ended.response) {
			return
		}
		ended.deliver(ctx, open, isFinal)
		if !slices.ContainsFunc(open, isOpen) {
			return
		}
		open = unsettled(open)
		slot = r.awaitNext(ctx, ended)
	}
	for _, each := range open {
		if r.stale != nil && !errors.Is(ctx.Err(), context.Canceled) {
			each.received(r.stale, 0, true)
		} else if ctx.Err() != nil {
			each.aborted(ctx)
		}
	}
}

// result is how an attempt ended: with either a response or a failure.
type result struct {
	slot     *slot
	took     time.Duration
	response *response
	failure  *failure
	// next is where to go on at once, if the watch has given the attempt up.
	next *slot
}

func (r *retries) attempt(ctx context.Context, slot *slot, request request) result {
	start := time.Now()
	ctx, watch := startWatch(ctx, r, slot, request.isDownload())
	ended := result{slot: slot}
	ended.response, ended.failure = r.client.gateways.send(ctx, request, &watch.attempt)
	watch.stop()
	ended.took = time.Since(start)
	// A dead connection is no sign of an overload, unless its repeat times out too.
	if time.Until(r.deadline) <= 0 || (ended.took > r.timeout/2 && watch.next == nil) {
		r.client.gateways.slowAt.mark()
	}
	// A response wins, even if the watch gave up just as it arrived.
	if ended.failure != nil && watch.next != nil {
		ended.next = watch.next
		r.hasLeftWrite = r.hasLeftWrite || (request.body != nil && ended.failure.wasSent)
		if watch.isOverdue {
			r.overdue++
		}
	}
	return ended
}

// reschedule returns whether the attempt's result is final, so that no other gateway needs to be heard.
func (r *retries) reschedule(ctx context.Context, ended result) bool {
	gateways := r.client.gateways
	slot := ended.slot
	response := ended.response
	switch {
	case ended.failure != nil && ended.failure.isUntrusted():
		return r.schedule.rejected(slot, ended.failure.reason())
	case ended.failure != nil:
		slot.pause(0)
		isOver := ctx.Err() != nil || time.Until(r.deadline) <= 0
		// A gateway that answers other calls is only busy, and one that has just taken over is still warming up.
		isBusy := isOver && (slot.link.health.answeredAt.age() < ended.took || gateways.movedAt.age() < time.Second)
		if !isBusy && ended.next != slot {
			gateways.leave(slot.link, ended.failure.reason())
		}
	case response.isRejection() || r.mayBeOutdated(response):
		return r.schedule.rejected(slot, response.reason())
	case response.isTemporary():
		if response.status == http.StatusTooManyRequests && response.isFromGateway {
			r.throttledUntil = time.Now().Add(response.retryAfter)
		}
		r.schedule.failed(slot, response.retryAfter, response.reason())
	case response.isStale:
		r.stale = response
		r.schedule.failed(slot, rejectedPause, "its answer is stale")
	default:
		gateways.answered(slot.link, response)
		// Some rows of a batch may still be open.
		slot.pause(0)
		return true
	}
	return false
}

// mayBeOutdated reports an error that must not end the call, because another gateway may have accepted the request.
func (r *retries) mayBeOutdated(response *response) bool {
	return (r.hasLeftWrite || r.stale != nil) && slices.Contains([]int{400, 403, 404}, response.status)
}

func (ended result) deliver(ctx context.Context, operations []*operation, isFinal bool) {
	for at, each := range operations {
		switch {
		case ended.failure == nil:
			if !ended.response.isStale {
				each.received(ended.response, at, isFinal)
			}
		case ctx.Err() == nil:
			each.lost(ended.failure, isFinal)
		case ended.failure.wasSent:
			// The error of an earlier attempt says more than that this one was cancelled.
			each.doubt()
		}
	}
}

// awaitNext pauses, and returns the gateway for the next attempt. It returns nil if the call should end.
func (r *retries) awaitNext(ctx context.Context, ended result) *slot {
	if r.stale != nil && r.schedule.hasTriedAll() {
		return nil
	}
	if ended.next != nil {
		return ended.next
	}
	next := r.schedule.next()
	pause := max(0, time.Until(next.due), time.Until(r.throttledUntil))
	// An attempt that begins shortly before the end would only make unknown what was not executed.
	lastStart := r.deadline.Add(-min(r.timeout/4, time.Second))
	if pause >= time.Until(lastStart) {
		return nil
	}
	sleep(ctx, pause)
	return next
}
