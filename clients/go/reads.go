package raftbank

import (
	"context"
	"iter"
	"net/url"
	"strconv"
	"strings"
)

const pageMax = "1000"

// Span is a range that includes both ends. Each is a value date such as "2026-11-30", an RFC 3339 time, a relative
// time such as "-7d", or a [Block]. An empty end is open.
type Span struct {
	From, To string
}

// Block writes a height as an end of a [Span], such as "block:2027".
func Block(height uint64) string { return "block:" + strconv.FormatUint(height, 10) }

// Order is that of a history.
type Order string

// The orders of a history.
const (
	OldestFirst Order = "asc"
	NewestFirst Order = "desc"
)

// Search selects the requests that match every field that is set.
type Search struct {
	// Text has words that must all be part of an id, an account's name, a memo or a metadata value.
	Text    Filter
	Account Filter
	Amount  Filter
	// By names the token or the user that sent them.
	By       Filter
	Metadata map[string]string
	Span     Span
}

// Balance returns an account's state, which reflects every write that was acknowledged before the call.
func (c *Client) Balance(ctx context.Context, account string) (*Balance, error) {
	return get[Balance](ctx, c, "accounts/*", account, nil)
}

// BalanceAt returns an account as it was at a point, which is written like an end of a [Span].
func (c *Client) BalanceAt(ctx context.Context, account, at string) (*Account, error) {
	if at == "" {
		return nil, invalid("bad_range", "the point in time is empty")
	}
	return get[Account](ctx, c, "accounts/*", account, with(nil, "at", at))
}

// Accounts iterates over the accounts under a prefix, ordered by name. The prefix "sales" selects sales and sales:eu,
// and "sales*" also selects salestax.
func (c *Client) Accounts(ctx context.Context, prefix string) iter.Seq2[Account, error] {
	if prefix == "" {
		return failing[Account](invalid("bad_argument", "the prefix is empty: call AllAccounts to list every account"))
	}
	return c.accounts(ctx, with(nil, "prefix", prefix))
}

// AllAccounts iterates over all accounts that the token may read, ordered by name.
func (c *Client) AllAccounts(ctx context.Context) iter.Seq2[Account, error] {
	return c.accounts(ctx, nil)
}

// AccountQuery selects accounts. The bounds of the balance are inclusive, and apply in every asset.
type AccountQuery struct {
	// Prefix is as in [Client.Accounts].
	Prefix                 Filter
	MinBalance, MaxBalance Filter
}

// FindAccounts iterates over the accounts that match every criterion, ordered by name.
func (c *Client) FindAccounts(ctx context.Context, wanted AccountQuery) iter.Seq2[Account, error] {
	query, err := filtered(nil, criterion{"Prefix", "prefix", wanted.Prefix},
		criterion{"MinBalance", "min_balance", wanted.MinBalance},
		criterion{"MaxBalance", "max_balance", wanted.MaxBalance})
	if err != nil {
		return failing[Account](err)
	}
	return c.accounts(ctx, query)
}

// GetHold returns a hold, whether it is open or has ended.
func (c *Client) GetHold(ctx context.Context, id string) (*HoldState, error) {
	return get[HoldState](ctx, c, "holds/*", id, nil)
}

// Holds iterates over the open holds from or to an account, earliest expiry first.
func (c *Client) Holds(ctx context.Context, account string) iter.Seq2[HoldState, error] {
	if account == "" {
		return failing[HoldState](invalid("bad_name", "the account is empty: call AllHolds to list every hold"))
	}
	return c.holds(ctx, with(nil, "account", account))
}

// AllHolds iterates over all open holds that the token may read, earliest expiry first.
func (c *Client) AllHolds(ctx context.Context) iter.Seq2[HoldState, error] {
	return c.holds(ctx, nil)
}

// Request looks up a request and its outcome. To resolve an [Unknown], retry the write with the same id instead.
func (c *Client) Request(ctx context.Context, id string) (*Request, error) {
	return get[Request](ctx, c, "requests/*", id, nil)
}

// History iterates over an account's postings, including those of refused requests.
func (c *Client) History(ctx context.Context, account string, order Order) iter.Seq2[Posting, error] {
	query := with(nil, "order", string(order), "limit", pageMax)
	return items(pages[listPage](ctx, c, "accounts/*/history", account, query),
		func(page listPage) []Posting { return page.Postings })
}

// Search iterates over the matching requests, newest first, including refused ones.
func (c *Client) Search(ctx context.Context, search Search) iter.Seq2[Found, error] {
	query, err := filtered(search.Span.query(),
		criterion{"Text", "q", search.Text}, criterion{"Account", "account", search.Account},
		criterion{"Amount", "amount", search.Amount}, criterion{"By", "by", search.By})
	if err != nil {
		return failing[Found](err)
	}
	if search.Metadata != nil && len(search.Metadata) == 0 {
		return failing[Found](invalid("bad_argument", "Metadata is empty: leave the field out to match everything"))
	}
	for key, value := range search.Metadata {
		if strings.Contains(key, ":") {
			return failing[Found](invalid("bad_metadata", "the metadata key %s has a colon", quoted(key)))
		}
		query.Add("meta", key+":"+value)
	}
	return items(pages[listPage](ctx, c, "search", "", query), func(page listPage) []Found { return page.Requests })
}

// Statement returns a whole statement. For more than about 200,000 postings, use [Client.StatementPages].
func (c *Client) Statement(ctx context.Context, account string, span Span) (*Statement, error) {
	return get[Statement](ctx, c, "accounts/*/statement", account, span.query())
}

// StatementPages iterates over a statement of any length. There is at least one page, and each has the balances and
// sums of the whole statement.
func (c *Client) StatementPages(ctx context.Context, account string, span Span) iter.Seq2[Statement, error] {
	return items(pages[statementPage](ctx, c, "accounts/*/statement", account, with(span.query(), "limit", pageMax)),
		func(page statementPage) []Statement { return []Statement{page.Statement} })
}

// Receipt returns the proof of a whole request.
func (c *Client) Receipt(ctx context.Context, id string) (*Receipt, error) {
	return get[Receipt](ctx, c, "requests/*/receipt", id, nil)
}

// AccountReceipt returns the proof of one account's movements in a request. It hides the others, such as a fee.
func (c *Client) AccountReceipt(ctx context.Context, id, account string) (*Receipt, error) {
	if account == "" {
		return nil, invalid("bad_name", "the account is empty: call Receipt to prove the whole request")
	}
	return get[Receipt](ctx, c, "requests/*/receipt", id, with(nil, "account", account))
}

func (c *Client) accounts(ctx context.Context, query url.Values) iter.Seq2[Account, error] {
	return items(pages[listPage](ctx, c, "accounts", "", with(query, "limit", pageMax)),
		func(page listPage) []Account { return page.Accounts })
}

func (c *Client) holds(ctx context.Context, query url.Values) iter.Seq2[HoldState, error] {
	return items(pages[listPage](ctx, c, "holds", "", query), func(page listPage) []HoldState { return page.Holds })
}

func (s Span) query() url.Values { return with(nil, "from", s.From, "to", s.To) }

// get reads the route in which name replaces the star.
func get[T any](ctx context.Context, c *Client, route, name string, query url.Values) (*T, error) {
	if name == "" && strings.Contains(route, "*") {
		return nil, invalid("bad_argument", "the name or id in /v1/%s is empty", route)
	}
	var result T
	if err := c.read(ctx, strings.Replace(route, "*", segment(name), 1), query, &result); err != nil {
		return nil, err
	}
	return &result, nil
}

type cursor struct {
	Next string `json:"next"`
}

func (c cursor) next() string { return c.Next }

// listPage has one of its lists.
type listPage struct {
	cursor
	Accounts []Account        `json:"accounts"`
	Holds    []HoldState      `json:"pending"`
	Postings rawList[Posting] `json:"postings"`
	Requests rawList[Found]   `json:"requests"`
}

type statementPage struct {
	cursor
	Statement
}

func pages[P interface{ next() string }](
	ctx context.Context, c *Client, route, name string, query url.Values,
) iter.Seq2[*P, error] {
	return func(yield func(*P, error) bool) {
		for after := ""; ; {
			page, err := get[P](ctx, c, route, name, with(query, "after", after))
			if !yield(page, err) || err != nil {
				return
			}
			if after = (*page).next(); after == "" {
				return
			}
		}
	}
}

// failing is a list whose only element is an error.
func failing[T any](err *Error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		yield(none, err)
	}
}

// items flattens pages. An error is the last element.
func items[P, T any](pages iter.Seq2[*P, error], list func(P) []T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for page, err := range pages {
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, item := range list(*page) {
				if !yield(item, nil) {
					return
				}
			}
		}
	}
}
