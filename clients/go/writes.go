package raftbank

import (
	"context"
	"fmt"
)

// WriteOption adds to a whole request.
type WriteOption struct{ apply func(*fields) }

// WithMetadata records up to 16 pairs of text with a request. Those of [Client.Open] become the account's.
func WithMetadata(pairs map[string]string) WriteOption {
	return WriteOption{func(body *fields) { body.metadata(pairs) }}
}

// WithDate sets the value date of a payment, such as "2026-11-30". Default: the ledger's day at execution.
func WithDate(day string) WriteOption {
	return WriteOption{func(body *fields) { body.required("date", day) }}
}

// Cash enters or leaves the ledger through an account.
type Cash struct {
	Account     string
	Amount      Amount
	Asset, Memo string
}

// Transfer moves money between two accounts.
func (c *Client) Transfer(ctx context.Context, id string, transfer Transfer, options ...WriteOption) (*Committed, error) {
	return c.write(ctx, id, "transfers", bodyOf(transfer), options)
}

// Deposit pays money into an account from outside the ledger.
func (c *Client) Deposit(ctx context.Context, id string, cash Cash, options ...WriteOption) (*Committed, error) {
	return c.write(ctx, id, "credits", cash.encode(), options)
}

// Withdraw pays money from an account to outside the ledger.
func (c *Client) Withdraw(ctx context.Context, id string, cash Cash, options ...WriteOption) (*Committed, error) {
	return c.write(ctx, id, "debits", cash.encode(), options)
}

// Hold reserves money. The id becomes the hold's.
func (c *Client) Hold(ctx context.Context, id string, hold Hold, options ...WriteOption) (*Committed, error) {
	stated := hold.ID
	hold.ID = id
	return c.placeHold(ctx, id, stated, hold, options)
}

// DrawHold reserves money from several accounts. The id becomes the hold's.
func (c *Client) DrawHold(ctx context.Context, id string, hold DrawHold, options ...WriteOption) (*Committed, error) {
	stated := hold.ID
	hold.ID = id
	return c.placeHold(ctx, id, stated, hold, options)
}

func (c *Client) placeHold(ctx context.Context, id, stated string, hold Step, options []WriteOption) (*Committed, error) {
	if stated != "" && stated != id {
		return nil, invalid("bad_id", "the hold gets the id of the write, not %s", quoted(stated)).of(id)
	}
	body := bodyOf(hold)
	delete(body.values, "id")
	return c.write(ctx, id, "holds", body, options)
}

// Capture pays an amount of a hold.
func (c *Client) Capture(ctx context.Context, id string, capture Capture, options ...WriteOption) (*Committed, error) {
	return c.changeHold(ctx, id, capture, options)
}

// CaptureAll pays all that a hold still reserves.
func (c *Client) CaptureAll(ctx context.Context, id string, all CaptureAll, options ...WriteOption) (*Committed, error) {
	return c.changeHold(ctx, id, all, options)
}

// Adjust changes the amount or the expiry of an open hold.
func (c *Client) Adjust(ctx context.Context, id string, adjust Adjust, options ...WriteOption) (*Committed, error) {
	return c.changeHold(ctx, id, adjust, options)
}

// Void releases a hold.
func (c *Client) Void(ctx context.Context, id string, void Void, options ...WriteOption) (*Committed, error) {
	return c.changeHold(ctx, id, void, options)
}

// Refund pays back an amount of a payment.
func (c *Client) Refund(ctx context.Context, id string, refund Refund, options ...WriteOption) (*Committed, error) {
	return c.refund(ctx, id, bodyOf(refund), options)
}

// RefundAll pays back all of a payment that has not been refunded yet.
func (c *Client) RefundAll(ctx context.Context, id string, all RefundAll, options ...WriteOption) (*Committed, error) {
	return c.refund(ctx, id, bodyOf(all), options)
}

// Draw pays an amount from several accounts in order.
func (c *Client) Draw(ctx context.Context, id string, draw Draw, options ...WriteOption) (*Committed, error) {
	return c.Transaction(ctx, id, []Step{draw}, options...)
}

// Sweep moves all that is available in some accounts.
func (c *Client) Sweep(ctx context.Context, id string, sweep Sweep, options ...WriteOption) (*Committed, error) {
	return c.Transaction(ctx, id, []Step{sweep}, options...)
}

// Transaction executes 1 to 128 steps in order, all or none. [Error.Step] names the one at fault.
//
// An amount of 0 is an error in any step, so leave out a fee that rounds to 0.
func (c *Client) Transaction(ctx context.Context, id string, steps []Step, options ...WriteOption) (*Committed, error) {
	body := object()
	list := make([]any, len(steps))
	for number, step := range steps {
		if step == nil {
			body.add(list, number, object().fail(invalid("bad_argument", "it is nil")))
			continue
		}
		op, part := step.encode()
		body.add(list, number, part.set("op", op))
	}
	return c.write(ctx, id, "transactions", body.set("steps", list), options)
}

// Linked executes several transfers in order, all or none. None of them can be forced.
func (c *Client) Linked(ctx context.Context, id string, transfers []Transfer, options ...WriteOption) (*Committed, error) {
	body := object()
	list := make([]any, len(transfers))
	for number, transfer := range transfers {
		body.add(list, number, bodyOf(transfer))
	}
	return c.write(ctx, id, "transfers/linked", body.set("transfers", list), options)
}

// Open opens an account, or reopens a closed one.
func (c *Client) Open(ctx context.Context, id string, open Open, options ...WriteOption) (*Committed, error) {
	return c.write(ctx, id, "accounts", bodyOf(open), options)
}

// Annotate sets these keys of an account's metadata. An empty value removes its key, and other keys stay.
func (c *Client) Annotate(ctx context.Context, id, account string, metadata map[string]string) (*Committed, error) {
	return c.control(ctx, id, account, "metadata", object().metadata(metadata), nil)
}

// SetOverdraft sets how far an account may go below 0: an amount, "0" or [Unlimited].
func (c *Client) SetOverdraft(
	ctx context.Context, id, account string, overdraft Amount, options ...WriteOption,
) (*Committed, error) {
	return c.control(ctx, id, account, "overdraft", object().required("overdraft", string(overdraft)), options)
}

// Freeze stops money from leaving an account. It can still receive money.
func (c *Client) Freeze(ctx context.Context, id, account string, options ...WriteOption) (*Committed, error) {
	return c.control(ctx, id, account, "freeze", object(), options)
}

// Unfreeze lifts an account's freeze.
func (c *Client) Unfreeze(ctx context.Context, id, account string, options ...WriteOption) (*Committed, error) {
	return c.control(ctx, id, account, "unfreeze", object(), options)
}

// CloseAccount closes an account that has no balance and no holds.
func (c *Client) CloseAccount(ctx context.Context, id, account string, options ...WriteOption) (*Committed, error) {
	return c.control(ctx, id, account, "close", object(), options)
}

// ClosePeriod closes a past day and all days before it: no payment can have such a value date any more.
func (c *Client) ClosePeriod(ctx context.Context, id, day string, options ...WriteOption) (*Committed, error) {
	return c.write(ctx, id, "period/close", object().required("day", day), options)
}

// ReopenPeriod reopens a day and all days after it.
func (c *Client) ReopenPeriod(ctx context.Context, id, day string, options ...WriteOption) (*Committed, error) {
	return c.write(ctx, id, "period/reopen", object().required("day", day), options)
}

// Attest records the totals of the accounts under a prefix, or of all accounts for "*". The receipt of its id is the
// quorum's statement of them.
func (c *Client) Attest(ctx context.Context, id, prefix string, options ...WriteOption) (*Committed, error) {
	return c.write(ctx, id, "attestations", object().set("prefix", prefix), options)
}

func (c *Client) changeHold(ctx context.Context, id string, step Step, options []WriteOption) (*Committed, error) {
	op, body := step.encode()
	return c.write(ctx, id, "holds/"+body.take("hold")+"/"+op, body, options)
}

func (c *Client) refund(ctx context.Context, id string, body *fields, options []WriteOption) (*Committed, error) {
	return c.write(ctx, id, "requests/"+body.take("request")+"/reverse", body, options)
}

func (c *Client) control(
	ctx context.Context, id, account, verb string, body *fields, options []WriteOption,
) (*Committed, error) {
	return c.write(ctx, id, "accounts/"+body.required("account", account).take("account")+"/"+verb, body, options)
}

func (c *Client) write(ctx context.Context, id, path string, body *fields, options []WriteOption) (*Committed, error) {
	for _, option := range options {
		if option.apply == nil {
			return nil, invalid("bad_argument", "an option must come from WithMetadata or WithDate").of(id)
		}
		option.apply(body)
	}
	done, err := c.post(ctx, id, path, nil, body)
	if err != nil {
		return nil, err
	}
	return done.committed, nil
}

func (cash Cash) encode() *fields {
	return described(cash.Asset, cash.Memo).required("account", cash.Account).amount(cash.Amount)
}

func bodyOf(step Step) *fields {
	_, body := step.encode()
	return body
}

// add puts a step into its list, and takes over its mistake.
func (f *fields) add(list []any, number int, step *fields) {
	list[number] = step.values
	if step.err != nil {
		step.err.Step = &number
		step.err.Message = fmt.Sprintf("step %d: %s", number, step.err.Message)
		f.fail(step.err)
	}
}
