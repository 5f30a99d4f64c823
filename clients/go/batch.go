package raftbank

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"
)

const (
	batchPath = "transfers/batch"
	// The most transfers in one request.
	rowsMax = 1000
	// A batch above a token's rate limit takes this share of it, so that the token's other calls do not starve.
	ratePercent = 90
)

// BatchTransfer is a transfer with its own id, as a row of [Client.Transfers].
type BatchTransfer struct {
	ID          string
	From, To    string
	Amount      Amount
	Asset, Memo string
	// Date and Metadata are as in [WithDate] and [WithMetadata].
	Date     string
	Metadata map[string]string
}

// Outcome is that of one row of a batch. It has either Committed or Err, which is an [*Error].
type Outcome struct {
	ID        string
	Committed *Committed
	Err       error
}

// Transfers pays independent transfers, much faster than one call for each. It returns the outcome of each row, in
// order, unless it finds a mistake before it sends any.
//
// A refusal is an outcome and no error. After any other failure, the error describes one row, and other rows may have
// committed: a row that the gateway rejects does not keep the others from being paid. It is always safe to retry the
// whole batch. A dry run takes up to 128 transfers.
func (c *Client) Transfers(ctx context.Context, transfers []BatchTransfer) ([]Outcome, error) {
	rows := make([]*operation, len(transfers))
	for at, each := range transfers {
		body := bodyOf(Transfer{From: each.From, To: each.To, Amount: each.Amount, Asset: each.Asset, Memo: each.Memo})
		body.set("id", each.ID).optional("date", each.Date).metadata(each.Metadata)
		row, err := encode(each.ID, body)
		if err != nil {
			err.Message = fmt.Sprintf("transfer %d (%.80s): %s", at, each.ID, err.Message)
			return nil, err
		}
		rows[at] = &operation{id: each.ID, isWrite: !c.isDryRun, row: row}
	}
	batch := batch{client: c, rows: rows}
	batch.send(ctx)
	outcomes := make([]Outcome, len(rows))
	for at, row := range rows {
		outcomes[at] = Outcome{ID: row.id, Committed: row.committed}
		if row.err != nil {
			outcomes[at].Err = row.err
		}
	}
	return outcomes, batch.err()
}

// batch is one call of [Client.Transfers]. It travels in parts.
type batch struct {
	client        *Client
	rows          []*operation
	rowsPerSecond int
	// bystander is a row of a part that was rejected as a whole, for no row's fault.
	bystander *operation
}

// send gives each part the whole timeout, so that a rate limit can slow a long batch down.
func (b *batch) send(ctx context.Context) {
	parts := split(b.rows, rowsMax)
	// One part of a dry run would not see what the parts before it did.
	if b.client.isDryRun && len(parts) > 1 {
		parts = [][]*operation{b.rows}
	}
	for len(parts) > 0 {
		part := parts[0]
		parts = parts[1:]
		if smaller := b.sendPart(ctx, part); smaller > 0 {
			parts = append(split(unsettled(part), smaller), parts...)
			continue
		}
		if b.bystander != nil || slices.ContainsFunc(part, isOpen) {
			break
		}
		if len(parts) > 0 && b.rowsPerSecond > 0 {
			sleep(ctx, time.Second*time.Duration(len(part))/time.Duration(b.rowsPerSecond))
		}
	}
	for _, row := range slices.Concat(parts...) {
		row.again(&Error{Code: "not_sent", Message: "an earlier part of the batch failed", ID: row.id})
	}
}

// sendPart returns a number of rows if the part must be split into parts of that size.
func (b *batch) sendPart(ctx context.Context, part []*operation) (smaller int) {
	build := func(open []*operation) request {
		rows := make([][]byte, len(open))
		for at, each := range open {
			rows[at] = each.row
		}
		body := slices.Concat([]byte(`{"transfers":[`), bytes.Join(rows, []byte(",")), []byte("]}"))
		return request{target: b.client.writeTarget(batchPath, nil), body: body}
	}
	intercept := func(sent []*operation, response *response) bool {
		isTooLarge := response.status == http.StatusRequestEntityTooLarge
		sent[0].hasOwnResult = sent[0].hasOwnResult || (isTooLarge && len(sent) == 1)
		if !isTooLarge || len(sent) == 1 || b.client.isDryRun {
			return false
		}
		smaller = (len(sent) + 1) / 2
		if limit := response.reply.TransfersMax; limit > 0 && limit < len(sent) {
			b.rowsPerSecond = max(limit*ratePercent/100, 1)
			smaller = b.rowsPerSecond
		}
		return true
	}
	b.client.settle(ctx, part, build, intercept)
	for _, row := range part {
		if row.isSettled && row.err != nil && !row.hasOwnResult {
			b.bystander = cmp.Or(b.bystander, row)
		}
	}
	return smaller
}

func split(rows []*operation, countMax int) (parts [][]*operation) {
	for len(rows) > 0 {
		count := 0
		for size := 0; count < min(len(rows), countMax) && size < bodyBytesMax; count++ {
			size += len(rows[count].row)
		}
		parts = append(parts, rows[:count])
		rows = rows[count:]
	}
	return parts
}

// err describes the most urgent failure. A bad row is named only once every good one is decided.
func (b *batch) err() error {
	first := map[Kind]*operation{}
	var failed *operation
	paid := 0
	inDoubt := 0
	for _, row := range slices.Backward(b.rows) {
		switch {
		case row.err == nil:
			paid++
		case row.err.Kind != Refused:
			failed = row
			first[row.err.Kind] = row
			if row.err.Kind == Unknown {
				inDoubt++
			}
		}
	}
	if failed == nil {
		return nil
	}
	blamed := cmp.Or(first[Unknown], b.bystander, first[NotExecuted], failed)
	err := *blamed.err
	if blamed == b.bystander && inDoubt == 0 {
		err.ID = ""
	} else {
		err.Message = fmt.Sprintf("transfer %d (%s): %s", slices.Index(b.rows, blamed), blamed.id, err.Message)
	}
	if !b.client.isDryRun {
		err.Message += fmt.Sprintf("; in the whole batch, %d of the %d transfers are committed", paid, len(b.rows))
	}
	if inDoubt > 0 {
		err.Message += fmt.Sprintf(" and %d more may be", inDoubt)
	}
	return &err
}
