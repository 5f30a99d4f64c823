package raftbank

import "time"

// Step is part of a [Client.Transaction]: a [Transfer], [Hold], [DrawHold], [Capture], [CaptureAll], [Adjust], [Void],
// [Refund], [RefundAll], [Draw], [Sweep] or [Open]. Each also has a method of [Client] that executes it alone.
//
// The field Asset is optional in all of them: if the amount would be in another asset, nothing is executed. A Memo is
// free text of up to 256 bytes.
type Step interface {
	encode() (op string, body *fields)
}

// Transfer moves money between two accounts.
type Transfer struct {
	From, To    string
	Amount      Amount
	Asset, Memo string
	// Force may overdraw the payer, and ignores a freeze. It needs the role force.
	Force bool
}

// Hold reserves money until it is captured, voided or expires.
type Hold struct {
	// ID names the hold, and is required in a transaction. For [Client.Hold], the id of the write is the hold's.
	ID          string
	From, To    string
	Amount      Amount
	Asset, Memo string
	// ExpiresIn is from a second to 366 days.
	ExpiresIn time.Duration
	// FourEyes requires that someone other than its creator captures it.
	FourEyes bool
}

// DrawHold is a [Hold] on up to 8 accounts, which give in order as in a [Draw]. It reserves the whole amount or nothing.
type DrawHold struct {
	ID          string
	From        []string
	To          string
	Amount      Amount
	Asset, Memo string
	ExpiresIn   time.Duration
	FourEyes    bool
}

// Capture pays an amount of a hold, and releases the rest.
type Capture struct {
	Hold   string
	Amount Amount
	// A Memo replaces that of the hold.
	Asset, Memo string
	// KeepOpen keeps the rest held for further captures.
	KeepOpen bool
}

// CaptureAll pays all that a hold still reserves.
type CaptureAll struct {
	Hold        string
	Asset, Memo string
}

// Adjust sets what an open hold still reserves, the time from now until it expires, or both.
type Adjust struct {
	Hold      string
	Amount    Amount
	Asset     string
	ExpiresIn time.Duration
}

// Void releases a hold.
type Void struct {
	Hold string
}

// Refund pays back an amount of a payment. Refunds never total more than the payment.
type Refund struct {
	// Payment is the id of the request that paid, or of a captured hold.
	Payment string
	// Step selects one step of a transaction or of linked transfers, as in [StepNumber](0).
	Step        *int
	Amount      Amount
	Asset, Memo string
	// Force is as in [Transfer].
	Force bool
}

// RefundAll pays back all that has not been refunded yet.
type RefundAll struct {
	Payment string
	// Step selects one step. Without it, all of them are refunded, including any fees.
	Step        *int
	Asset, Memo string
	Force       bool
}

// Draw pays an amount from up to 8 accounts in order. [Committed.Effects] says what each of them gave.
type Draw struct {
	From        []string
	To          string
	Amount      Amount
	Asset, Memo string
}

// Sweep moves all that is available in up to 8 accounts, without their overdrafts. That may be nothing.
type Sweep struct {
	From        []string
	To          string
	Asset, Memo string
}

// Open opens an account, or reopens a closed one.
type Open struct {
	Account string
	// Asset is required if the ledger has several.
	Asset string
	// Overdraft is how far the balance may go below 0: an amount, or [Unlimited].
	Overdraft Amount
}

// Unlimited is an overdraft without a limit.
const Unlimited Amount = "unlimited"

// StepNumber selects a step for a refund, counted from 0.
func StepNumber(number int) *int { return &number }

func described(asset, memo string) *fields {
	return object().optional("asset", asset).optional("memo", memo)
}

func (s Transfer) encode() (string, *fields) {
	body := described(s.Asset, s.Memo).required("from", s.From).required("to", s.To)
	return "transfer", body.amount(s.Amount).flag("force", s.Force)
}

func (s Hold) encode() (string, *fields) {
	body := described(s.Asset, s.Memo).required("id", s.ID).required("from", s.From).required("to", s.To)
	return "hold", body.amount(s.Amount).expiresIn(s.ExpiresIn).flag("four_eyes", s.FourEyes)
}

func (s DrawHold) encode() (string, *fields) {
	_, body := Draw{From: s.From, To: s.To, Amount: s.Amount, Asset: s.Asset, Memo: s.Memo}.encode()
	return "hold", body.required("id", s.ID).expiresIn(s.ExpiresIn).flag("four_eyes", s.FourEyes)
}

func (s Capture) encode() (string, *fields) {
	op, body := CaptureAll{Hold: s.Hold, Asset: s.Asset, Memo: s.Memo}.encode()
	if s.KeepOpen {
		body.set("final", false)
	}
	return op, body.amount(s.Amount)
}

func (s CaptureAll) encode() (string, *fields) {
	return "post", described(s.Asset, s.Memo).required("hold", s.Hold)
}

func (s Adjust) encode() (string, *fields) {
	body := described(s.Asset, "").required("hold", s.Hold).optional("amount", string(s.Amount))
	if s.ExpiresIn != 0 {
		body.expiresIn(s.ExpiresIn)
	}
	return "adjust", body
}

func (s Void) encode() (string, *fields) {
	return "void", object().required("hold", s.Hold)
}

func (s Refund) encode() (string, *fields) {
	op, body := RefundAll{Payment: s.Payment, Step: s.Step, Asset: s.Asset, Memo: s.Memo, Force: s.Force}.encode()
	return op, body.amount(s.Amount)
}

func (s RefundAll) encode() (string, *fields) {
	body := described(s.Asset, s.Memo).required("request", s.Payment).flag("force", s.Force)
	if s.Step != nil && *s.Step < 0 {
		body.fail(invalid("bad_argument", "Step is %d, but steps count from 0", *s.Step))
	} else if s.Step != nil {
		body.set("step", *s.Step)
	}
	return "reverse", body
}

func (s Draw) encode() (string, *fields) {
	_, body := Sweep{From: s.From, To: s.To, Asset: s.Asset, Memo: s.Memo}.encode()
	return "draw", body.amount(s.Amount)
}

func (s Sweep) encode() (string, *fields) {
	return "sweep", described(s.Asset, s.Memo).set("from", append([]string{}, s.From...)).required("to", s.To)
}

func (s Open) encode() (string, *fields) {
	return "open", described(s.Asset, "").required("account", s.Account).optional("overdraft", string(s.Overdraft))
}
