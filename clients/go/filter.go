package raftbank

import (
	"net/url"
	"reflect"
	"strings"
)

// Filter is an optional criterion: a string or an [Amount]. If it is left out, it matches everything. An empty string
// is an error, so that a variable that was never set does not select other customers' payments.
//
// It is an interface, because a field of type string cannot tell these two cases apart.
type Filter any

// criterion is a [Filter] with the names of its field and of its query parameter.
type criterion struct {
	field, parameter string
	filter           Filter
}

// filtered returns a copy of query that has the criteria that are set.
func filtered(query url.Values, criteria ...criterion) (url.Values, *Error) {
	for _, each := range criteria {
		if each.filter == nil {
			continue
		}
		value := reflect.ValueOf(each.filter)
		if value.Kind() != reflect.String {
			return nil, invalid("bad_argument", "%s has the type %T, but must be a string", each.field, each.filter)
		}
		if strings.TrimSpace(value.String()) == "" {
			return nil, invalid("bad_argument", "%s is empty: leave the field out to match everything", each.field)
		}
		query = with(query, each.parameter, value.String())
	}
	return query, nil
}
