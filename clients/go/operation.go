package raftbank

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"
)

const (
	// An attempt without a response ends after this time, so that there is another one.
	attemptMax = 10 * time.Second
	pauseMin   = 50 * time.Millisecond
	pauseMax   = 2 * time.Second
)

// settle makes attempts until every operation is settled or time is up. build makes the request for those that are
// not. If intercept returns true for a response, settle returns and the operations do not see it.
func (c *Client) settle(
	ctx context.Context, open []*operation, build func([]*operation) request, intercept func(*response) bool,
) {
	deadline := time.Now().Add(c.timeout)
	if own, hasOwn := ctx.Deadline(); hasOwn && own.Before(deadline) {
		deadline = own
	}
	timeout := time.Until(deadline)
	// An attempt that begins shortly before the end would only make unknown what was not executed.
	lastStart := deadline.Add(-min(timeout/4, time.Second))
	for failures := 0; ctx.Err() == nil; failures++ {
		request := build(open)
		// A gateway that hangs must leave time for the others, but a second attempt at a file would be no quicker.
		share := min(attemptMax, timeout/time.Duration(len(c.gateways.links)))
		if request.isFile {
			share = timeout
		}
		pause := backoff(failures)
		response, err := c.gateways.send(ctx, request, min(share, time.Until(deadline)))
		if err == nil && intercept != nil && intercept(response) {
			return
		}
		for at, each := range open {
			if err != nil {
				each.lost(err)
			} else {
				each.received(response, at)
			}
		}
		if !slices.ContainsFunc(open, isOpen) {
			return
		}
		open = unsettled(open)
		if response != nil {
			pause = max(pause, response.retryAfter)
		}
		if time.Until(lastStart) <= pause {
			break
		}
		sleep(ctx, pause)
	}
	if ctx.Err() != nil {
		for _, each := range open {
			each.aborted(ctx)
		}
	}
}

// operation is a read, a write or a row of a batch, with what is known of its outcome.
type operation struct {
	id string
	// isWrite is false for a dry run.
	isWrite   bool
	isSettled bool
	// isInDoubt means that an attempt may have been executed. Then "not executed" speaks only of a later one.
	isInDoubt bool
	// row is its JSON in a batch.
	row []byte

	body      []byte
	committed *Committed
	err       *Error
}

func isOpen(o *operation) bool { return !o.isSettled }

func unsettled(all []*operation) []*operation {
	return slices.DeleteFunc(slices.Clone(all), func(o *operation) bool { return o.isSettled })
}

// received takes the response to a request in which the operation had this position.
func (o *operation) received(response *response, at int) {
	status := response.status
	reply := &response.reply
	// What is said of a whole batch is said of each row.
	if at < len(reply.Results) {
		reply = &reply.Results[at]
		if reply.Status != 0 {
			status = reply.Status
		}
	}
	isSuccess := status == http.StatusOK || status == http.StatusCreated
	if isSuccess && response.isWhole && reply.ID == o.id {
		// What an earlier attempt of this call did is no duplicate.
		reply.Duplicate = reply.Duplicate && !o.isInDoubt
		o.body = response.body
		o.committed = &reply.Committed
		o.end(nil)
		return
	}
	err := reply.asError(status).of(o.id)
	// Without a code, it comes from a proxy, which knows nothing of payments.
	isOwn := reply.Code != ""
	switch {
	// A receipt that cannot be issued is also a 422, and must not pass for a declined payment.
	case isOwn && status == http.StatusUnprocessableEntity && o.id != "":
		err.Kind = Refused
		err.Duplicate = reply.Duplicate && !o.isInDoubt
		if err.Duplicate {
			err.Message += "; refused by an earlier attempt with this id, so a new attempt needs a new id"
		}
		o.end(err)
	case isOwn && status == http.StatusConflict:
		err.Kind = IDReused
		err.Message = fmt.Sprintf("the id %s was already used for a different request", o.id)
		o.end(err)
	// A proxy that limits the rate has not passed the request on.
	case status == http.StatusTooManyRequests || (isOwn && status == http.StatusServiceUnavailable):
		o.again(err, false)
	case isSuccess || status == http.StatusRequestTimeout || status >= 500:
		o.again(err, true)
	default:
		o.rejected(err)
	}
}

func (o *operation) lost(failure *failure) {
	err := &Error{Code: "unreachable", Message: failure.Error(), ID: o.id, cause: failure.cause}
	switch {
	case failure.isUntrusted():
		err.Code = "untrusted_certificate"
		o.rejected(err)
	case errors.Is(failure.cause, errTooLong) && !o.isWrite:
		err.Code = "reply_too_long"
		o.rejected(err)
	default:
		if failure.wasSent {
			err.Code = "connection_lost"
		}
		o.again(err, failure.wasSent)
	}
}

func (o *operation) aborted(ctx context.Context) {
	message := context.Cause(ctx).Error()
	if o.err != nil && o.err.Message != message {
		message += "; the last attempt: " + o.err.Message
	}
	o.again(&Error{Code: "aborted", Message: message, ID: o.id, cause: ctx.Err()}, false)
}

// rejected is for an attempt that would fail in the same way again. That says nothing of earlier ones.
func (o *operation) rejected(err *Error) {
	err.Kind = WrongUsage
	if o.isInDoubt {
		err.Kind = Unknown
		err.Message += "; however, an earlier attempt may have been executed"
	}
	o.end(err)
}

func (o *operation) end(err *Error) {
	o.err = err
	o.isSettled = true
}

func (o *operation) again(err *Error, mayBeExecuted bool) {
	o.isInDoubt = o.isInDoubt || (mayBeExecuted && o.isWrite)
	err.Kind = NotExecuted
	if o.isInDoubt {
		err.Kind = Unknown
	}
	o.err = err
}

// backoff is the pause after so many earlier failures in a row: exponential, with jitter.
func backoff(failures int) time.Duration {
	pause := min(pauseMin<<min(failures, 10), pauseMax)
	return pause - rand.N(pause/2)
}

func sleep(ctx context.Context, duration time.Duration) {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
}
