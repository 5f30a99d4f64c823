package raftbank

import (
	"math/big"
	"regexp"
)

// Amount is a decimal number in the unit of its asset, such as "12.50". The empty Amount is an error wherever one is
// required: only [CaptureAll], [RefundAll] and [Sweep] move everything.
type Amount string

var decimal = regexp.MustCompile(`^-?[0-9]{1,64}(\.[0-9]{1,64})?$`)

// FromMinor converts minor units, such as cents: FromMinor(1250, 2) is "12.50".
func FromMinor(units int64, decimals uint8) Amount {
	return Amount(new(big.Rat).SetFrac(big.NewInt(units), scale(decimals)).FloatString(int(decimals)))
}

// Minor converts to minor units: Amount("12.50").Minor(2) is 1250. It fails rather than rounding or overflowing.
func (a Amount) Minor(decimals uint8) (int64, error) {
	if decimal.MatchString(string(a)) {
		value, _ := new(big.Rat).SetString(string(a))
		value.Mul(value, new(big.Rat).SetInt(scale(decimals)))
		if value.IsInt() && value.Num().IsInt64() {
			return value.Num().Int64(), nil
		}
	}
	message := "the amount " + quoted(string(a)) + " is not a 64-bit number of minor units"
	return 0, &Error{Kind: WrongUsage, Code: "bad_amount", Message: message}
}

func scale(decimals uint8) *big.Int {
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(decimals)), nil)
}
