package raftbank

import "encoding/json"

// Pairs is metadata as a JSON object. Unlike a map, it lets programs compare the struct that contains it.
type Pairs string

// Map returns the pairs, or nil if there are none.
func (p Pairs) Map() (pairs map[string]string) {
	if json.Unmarshal([]byte(p), &pairs) != nil {
		return nil
	}
	return pairs
}

// UnmarshalJSON accepts an object of strings.
func (p *Pairs) UnmarshalJSON(data []byte) error {
	*p = Pairs(data)
	return json.Unmarshal(data, new(map[string]string))
}

// MarshalJSON writes that object.
func (p Pairs) MarshalJSON() ([]byte, error) { return json.Marshal(p.Map()) }

// HoldSources is a JSON array of the parts of a hold. Like [Pairs], it keeps its struct comparable.
type HoldSources string

// List returns the parts in order, or nil if the hold has one account.
func (s HoldSources) List() (parts []HoldSource) {
	if json.Unmarshal([]byte(s), &parts) != nil {
		return nil
	}
	return parts
}

// UnmarshalJSON accepts an array of parts.
func (s *HoldSources) UnmarshalJSON(data []byte) error {
	*s = HoldSources(data)
	return json.Unmarshal(data, new([]HoldSource))
}

// MarshalJSON writes that array.
func (s HoldSources) MarshalJSON() ([]byte, error) { return json.Marshal(s.List()) }

// decode also sets a result's Raw. An UnmarshalJSON method would take over every struct that embeds the result.
func decode(data []byte, result any) error {
	switch result := result.(type) {
	case *Committed:
		result.Raw = string(data)
	case *Balance:
		result.Raw = string(data)
	case *Request:
		result.Raw = string(data)
	case *Found:
		result.Raw = string(data)
	case *Event:
		result.Raw = string(data)
	case *Posting:
		result.Raw = string(data)
	case *Statement:
		result.Raw = string(data)
	case *statementPage:
		result.Raw = string(data)
	case *Receipt:
		result.Raw = string(data)
	}
	return json.Unmarshal(data, result)
}

// rawList is a list of results, each with its Raw.
type rawList[T any] []T

func (l *rawList[T]) UnmarshalJSON(data []byte) error {
	var rows []json.RawMessage
	if err := json.Unmarshal(data, &rows); err != nil {
		return err
	}
	*l = make([]T, len(rows))
	for at, row := range rows {
		if err := decode(row, &(*l)[at]); err != nil {
			return err
		}
	}
	return nil
}
