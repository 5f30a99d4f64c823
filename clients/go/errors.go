package raftbank

import "fmt"

// Kind says what became of a request. Test for one with [errors.Is], or read it from an [*Error].
type Kind string

const (
	// Refused means that the ledger declined the request. This is final for its id; a new attempt needs a new id.
	Refused Kind = "refused"
	// Unknown means that the request may have committed, or still may. Retry with the same id to find out.
	Unknown Kind = "outcome unknown"
	// NotExecuted means that this call had no effect. Retry later with the same id. It does not resolve an earlier
	// [Unknown].
	NotExecuted Kind = "not executed"
	// IDReused means that the id belongs to a different request. Use a new id only if the message says so, because
	// that request may have paid the order. [errors.Is] also counts it as [WrongUsage].
	IDReused Kind = "id reused"
	// WrongUsage means that this call had no effect and must be corrected: the input or the token is invalid, or its
	// target does not exist.
	WrongUsage Kind = "wrong usage"
)

func (k Kind) Error() string { return string(k) }

// Error is the type of every error that this package returns.
type Error struct {
	Kind Kind
	// Code is stable and machine-readable, such as insufficient_funds. A newer gateway may send new ones.
	Code    string
	Message string
	// ID is the write's idempotency key.
	ID string
	// Account is the account at fault, if it is known.
	Account string
	// Step is the step of a transaction or of linked transfers that is at fault, from 0.
	Step *int
	// Duplicate marks a refusal that repeats the outcome of an earlier call.
	Duplicate bool

	cause error
}

func (e *Error) Error() string {
	return fmt.Sprintf("raftbank: %s: %s (%s)", e.Kind, e.Message, e.Code)
}

// Is matches the error's [Kind].
func (e *Error) Is(target error) bool {
	return target == e.Kind || (target == WrongUsage && e.Kind == IDReused)
}

// Unwrap returns the error of the network or of the context, if there was one.
func (e *Error) Unwrap() error { return e.cause }

// invalid is a mistake that the client finds itself.
func invalid(code, format string, arguments ...any) *Error {
	return &Error{Kind: WrongUsage, Code: code, Message: fmt.Sprintf(format, arguments...) + "; nothing was sent"}
}
