package raftbank

import (
	"encoding/json"
	"time"
)

// Committed is the result of a write.
type Committed struct {
	ID string `json:"id"`
	// Height and Index locate the request in the chain.
	Height uint64 `json:"height"`
	Index  int    `json:"index"`
	// Duplicate means that an earlier call executed the request. It is false if an attempt of this call went
	// unanswered, so it does not prove that a payment is new: do not ship an order because of it.
	Duplicate bool `json:"duplicate"`
	DryRun    bool `json:"dry_run"`
	// Balances are the current ones of the accounts involved that the token may read. A batch has none.
	Balances map[string]Amount `json:"balances"`
	// Effects are the amounts that the ledger decided, such as what each source of a draw gave.
	Effects []Effect `json:"effects"`
	// Warnings name what is allowed but probably a mistake.
	Warnings []string `json:"warnings"`
	// Totals are those that an attestation recorded, of the state at the height AsOf.
	Totals []Total `json:"totals"`
	AsOf   uint64  `json:"as_of"`
	// Raw is the JSON of a call's result, including fields that this client does not know.
	Raw string `json:"-"`
}

// Movement is money that went from one account to another. Asset is empty in a ledger without assets.
type Movement struct {
	From   string `json:"from"`
	To     string `json:"to"`
	Amount Amount `json:"amount"`
	Asset  string `json:"asset"`
	Memo   string `json:"memo"`
	Forced bool   `json:"forced"`
}

// Effect is what a step did.
type Effect struct {
	Movement
	Step int `json:"step"`
}

// Total sums the balances of some accounts in one asset.
type Total struct {
	Asset    string `json:"asset"`
	Accounts uint64 `json:"accounts"`
	Positive Amount `json:"positive"`
	Negative Amount `json:"negative"`
}

// Account is an account with its balance.
type Account struct {
	Name      string `json:"account"`
	Asset     string `json:"asset"`
	Balance   Amount `json:"balance"`
	Overdraft Amount `json:"overdraft"`
	Frozen    bool   `json:"frozen"`
	Closed    bool   `json:"closed"`
}

// Balance is the current state of an account.
type Balance struct {
	Account
	// Available is what it can pay now, unless it is Frozen.
	Available Amount `json:"available"`
	// Held is what holds reserve of it.
	Held     Amount            `json:"held"`
	Metadata map[string]string `json:"metadata"`
	Height   uint64            `json:"height"`
	// Raw is the JSON of a call's result, including fields that this client does not know.
	Raw string `json:"-"`
}

// Millis is a time in Unix milliseconds.
type Millis int64

// Time converts it.
func (m Millis) Time() time.Time { return time.UnixMilli(int64(m)) }

// HoldStatus says whether a hold is open, or how it ended.
type HoldStatus string

// The statuses of a hold.
const (
	HoldOpen     HoldStatus = "pending"
	HoldCaptured HoldStatus = "posted"
	HoldVoided   HoldStatus = "voided"
	HoldExpired  HoldStatus = "expired"
)

// HoldState is a hold as the ledger has it.
type HoldState struct {
	ID     string     `json:"id"`
	Status HoldStatus `json:"status"`
	From   string     `json:"from"`
	To     string     `json:"to"`
	// Asset is empty in a [Request], which has its own.
	Asset string `json:"asset"`
	// Held is what it reserves now: 0 once it has ended. Captured is the sum of its captures.
	Held     Amount `json:"held"`
	Captured Amount `json:"posted"`
	// Amount is what it reserves, or did when it ended.
	Amount  Amount `json:"amount"`
	Expires Millis `json:"expires_ms"`
	// NotBy is the author of a four-eyes hold, who may not capture it.
	NotBy string `json:"not_by,omitempty"`
	// Metadata is set by [Client.GetHold], and in the event that ends the hold.
	Metadata Pairs `json:"metadata,omitempty"`
	// Sources is set for a hold on several accounts. From is then the first of them.
	Sources HoldSources `json:"sources,omitempty"`
}

// HoldSource is one account's part of a hold. The amounts mean the same as in [HoldState].
type HoldSource struct {
	Account  string `json:"account"`
	Held     Amount `json:"held"`
	Captured Amount `json:"posted"`
	Amount   Amount `json:"amount"`
}

// Verb is the kind of a request or an event. There are more than these, and later versions may add some.
type Verb string

// The verbs that concern money.
const (
	VerbTransfer       Verb = "transfer"
	VerbDeposit        Verb = "credit"
	VerbWithdraw       Verb = "debit"
	VerbHold           Verb = "pending"
	VerbCapture        Verb = "post"
	VerbPartialCapture Verb = "partial_post"
	VerbAdjust         Verb = "adjust"
	VerbVoid           Verb = "void"
	VerbExpire         Verb = "expire"
	VerbRefund         Verb = "reverse"
	VerbDraw           Verb = "draw"
	VerbLinked         Verb = "linked"
	VerbTransaction    Verb = "transaction"
)

// Record is what every request in the chain has.
type Record struct {
	ID string `json:"id"`
	// By names the token or the user that sent it.
	By   string `json:"by"`
	Verb Verb   `json:"verb"`
	// Outcome is "committed", or the code of a refusal.
	Outcome string `json:"outcome"`
	Height  uint64 `json:"height"`
	Time    Millis `json:"time_ms"`
	// Date is the value date, such as "2026-11-30".
	Date     string            `json:"date"`
	Asset    string            `json:"asset"`
	Memo     string            `json:"memo"`
	Metadata map[string]string `json:"metadata"`
	// HoldID is the hold that it captures, adjusts or voids, and RefundOf the payment that it refunds.
	HoldID   string `json:"pending"`
	RefundOf string `json:"reverses"`
	// Raw is the JSON of a call's result, including fields that this client does not know.
	Raw string `json:"-"`
}

// IsCommitted is false for a request that the ledger refused.
func (r Record) IsCommitted() bool { return r.Outcome == "committed" }

// Entry is a request as it was sent. Its verb determines which fields are set.
type Entry struct {
	Record
	From    string `json:"from"`
	To      string `json:"to"`
	Account string `json:"account"`
	// Amount is empty where the request said "everything".
	Amount Amount `json:"amount"`
	// Steps are those of a transaction, and Transfers those of linked transfers.
	Steps     []RecordedStep `json:"steps"`
	Transfers []Movement     `json:"transfers"`
	Effects   []Effect       `json:"effects"`
}

// RecordedStep is a step of a transaction in the chain. Its Op determines which fields are set.
type RecordedStep struct {
	// Op is transfer, hold, post (a capture), adjust, void, reverse (a refund), draw, open, or a newer one.
	Op string `json:"op"`
	// ID is that of the hold that it creates, and HoldID that of the hold that it changes.
	ID      string   `json:"id"`
	HoldID  string   `json:"hold"`
	From    string   `json:"from"`
	Sources []string `json:"sources"`
	To      string   `json:"to"`
	Account string   `json:"account"`
	Amount  Amount   `json:"amount"`
	Asset   string   `json:"asset"`
	Memo    string   `json:"memo"`
	// RefundOf and Step name what it refunds.
	RefundOf string `json:"request"`
	Step     *int   `json:"step"`
}

// Request is an entry with what has become of it since.
type Request struct {
	Entry
	// Payment is nil unless it is about money.
	Payment *Payment `json:"payment"`
	// Hold is the state of the hold that it created or changed.
	Hold *HoldState `json:"hold"`
	// Refundable lists the steps that can be refunded one by one.
	Refundable []Refundable `json:"refundable"`
	// Refunds lists its refunds.
	Refunds []RecordedRefund `json:"reversals,omitempty"`
	// Stale means that no gateway could confirm that the answer is current. The entry itself is final, but a later
	// refund or a change of its hold may be missing.
	Stale bool `json:"stale,omitempty"`
}

// RecordedRefund is one refund of a payment.
type RecordedRefund struct {
	ID string `json:"id"`
	// Amount is empty if the refund has several assets.
	Amount Amount `json:"returned_amount"`
}

// Payment is a request's state and amounts, as the web UI shows them.
type Payment struct {
	// State is such as completed, pending, captured, partly_refunded or refunded.
	State   string          `json:"state"`
	Amounts []PaymentAmount `json:"amounts"`
}

// PaymentAmount has a payment's figures in one asset.
type PaymentAmount struct {
	Asset string `json:"asset"`
	// Amount is what the payment is for, whether or not that has moved.
	Amount Amount `json:"amount"`
	// Unpaid is how much of Amount is still on hold, or never moved. It is empty if all has moved.
	Unpaid Amount `json:"unpaid"`
	// Refunded is what went back to the accounts that funded the payment. For who got what, read
	// payment.refunded_to in the request's JSON.
	Refunded Amount `json:"refunded"`
}

// Refundable is a step that moved money.
type Refundable struct {
	Effect
	Refunded Amount `json:"refunded"`
}

// Found is a result of a search.
type Found struct {
	Entry
	Movements []Movement `json:"movements"`
}

// Posting is a line of an account's history.
type Posting struct {
	Record
	// Change is negative if the account paid. Balance is the one after it.
	Change      Amount `json:"change"`
	Balance     Amount `json:"balance"`
	Counterpart string `json:"counterpart"`
	// Step is its position in a transaction or in linked transfers.
	Step *int `json:"leg"`
}

// Statement has an account's postings between two balances.
type Statement struct {
	Account  string    `json:"account"`
	Asset    string    `json:"asset"`
	Opening  Amount    `json:"opening"`
	In       Amount    `json:"in"`
	Out      Amount    `json:"out"`
	Closing  Amount    `json:"closing"`
	Postings []Posting `json:"postings"`
	// Raw is the JSON of a call's result, including fields that this client does not know.
	Raw string `json:"-"`
}

// Receipt proves a request offline, to `bankctl verify-receipt` or another verifier. A refusal has one too.
type Receipt struct {
	ID      string `json:"id"`
	Outcome string `json:"outcome"`
	Height  uint64 `json:"height"`
	// Text is the content of the receipt's file.
	Text string `json:"receipt"`
	// Link opens it in the gateway's verifier, without a login. It is relative to the gateway unless that has
	// http.public_url, and empty if the receipt is too long for a link.
	Link string `json:"link"`
	// RequestApart means that Text has only the hash of a long request, so a verifier also needs Request.
	RequestApart bool            `json:"request_apart"`
	Request      json.RawMessage `json:"request"`
	// Raw is the JSON of a call's result, including fields that this client does not know.
	Raw string `json:"-"`
}
