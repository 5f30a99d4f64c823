package raftbank

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
)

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
	// hasOwnResult means that the outcome is about this row, and not about the whole batch.
	hasOwnResult bool
	// rejection is why a gateway turned it away. Another gateway's outage must not hide that.
	rejection *Error

	body      []byte
	committed *Committed
	err       *Error
}

func isOpen(o *operation) bool { return !o.isSettled }

func unsettled(all []*operation) []*operation {
	return slices.DeleteFunc(slices.Clone(all), func(o *operation) bool { return o.isSettled })
}

// doubtIf notes whether an attempt may have been executed. That does not matter for a read.
func (o *operation) doubtIf(mayHaveRun bool) { o.isInDoubt = o.isInDoubt || (mayHaveRun && o.isWrite) }

// received takes the response to a request in which the operation had this position.
func (o *operation) received(response *response, at int, isFinal bool) {
	status := response.status
	reply := &response.reply
	isOwn := response.isFromGateway
	// What is said of a whole batch is said of each row.
	isRow := at < len(response.rows)
	if isRow {
		reply = &response.rows[at]
		status = cmp.Or(reply.Status, status)
	}
	isSuccess := status == http.StatusOK || status == http.StatusCreated
	if isSuccess && isOwn && reply.ID == o.id {
		// What an earlier attempt of this call did is no duplicate.
		reply.Duplicate = reply.Duplicate && !o.isInDoubt
		o.body = response.body
		o.committed = &reply.Committed
		o.end(nil)
		return
	}
	err := reply.asError(status).of(o.id)
	hadNoEffect := (status/100 == 4 && status != http.StatusRequestTimeout) || status == http.StatusServiceUnavailable
	if !isOwn {
		// A proxy may have passed the request on, whatever it says, unless it found the request too large.
		hadNoEffect = status == http.StatusRequestEntityTooLarge
	}
	o.doubtIf(response.isToWrite && !hadNoEffect)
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
		o.end(err)
	case status < 300 || isTemporaryStatus(status):
		o.again(err)
	default:
		o.rejected(err, isFinal || isRow)
	}
	o.hasOwnResult = o.hasOwnResult || (o.isSettled && isRow)
}

func (o *operation) lost(failure *failure, isFinal bool) {
	err := &Error{Code: "unreachable", Message: failure.Error(), ID: o.id, cause: failure.cause}
	switch {
	case failure.isUntrusted():
		err.Code = "untrusted_certificate"
		o.rejected(err, isFinal)
	case errors.Is(failure.cause, errTooLong) && !o.isWrite:
		err.Code = "reply_too_long"
		o.rejected(err, true)
	default:
		if failure.wasSent {
			err.Code = "connection_lost"
		}
		o.doubtIf(failure.wasSent)
		o.again(err)
	}
}

func (o *operation) aborted(ctx context.Context) {
	message := context.Cause(ctx).Error()
	if o.err != nil && o.err.Message != message {
		message += "; the last attempt: " + o.err.Message
	}
	o.rejection = nil
	o.again(&Error{Code: "aborted", Message: message, ID: o.id, cause: ctx.Err()})
}

// rejected is for an attempt that would fail in the same way again. That says nothing of earlier ones.
func (o *operation) rejected(err *Error, isFinal bool) {
	if !isFinal {
		o.rejection = err
		o.again(err)
		return
	}
	err.Kind = WrongUsage
	if o.isInDoubt {
		err.Kind = Unknown
		err.Message += "; however, the request may have been executed"
	}
	o.end(err)
}

func (o *operation) end(err *Error) {
	o.err = err
	o.isSettled = true
}

func (o *operation) again(err *Error) {
	if err.Code == otherCluster {
		o.rejection = err
	}
	if o.rejection != nil && o.rejection.Code != err.Code {
		err.Message += "; another attempt was rejected: " + o.rejection.Message
		if o.rejection.Code == otherCluster {
			err.Code = otherCluster
		}
	}
	err.Kind = NotExecuted
	if o.isInDoubt {
		err.Kind = Unknown
	}
	o.err = err
}
