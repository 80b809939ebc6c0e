// Compares the responses of the two clusters, and names the first field that differs.

package main

import (
	"bytes"
	"fmt"
	"reflect"
	"regexp"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// What the client says of an answer that is too large for it. Ids are part of its size.
var sizeless = regexp.MustCompile(`received message larger than max \(\d+`)

// withoutOwn removes what each cluster has of its own: ids, terms, and the seconds that have passed. Orders that etcd
// leaves open are made one.
func withoutOwn(answer message) message {
	switch answer := answer.(type) {
	case *pb.LeaseTimeToLiveResponse:
		slices.SortFunc(answer.Keys, bytes.Compare)
		if answer.TTL > 0 {
			answer.TTL = 1
		}
	case *pb.LeaseLeasesResponse:
		slices.SortFunc(answer.Leases, func(a, b *pb.LeaseStatus) int { return int(a.ID - b.ID) })
	}
	if field := reflect.ValueOf(answer).Elem().FieldByName("Header"); !field.IsNil() {
		header := field.Interface().(*pb.ResponseHeader)
		header.ClusterId, header.MemberId, header.RaftTerm = min(header.ClusterId, 1), min(header.MemberId, 1),
			min(header.RaftTerm, 1)
	}
	return answer
}

// difference names the first field that two values do not have in common; "" if there is none.
func difference(path string, a, b reflect.Value) string {
	if a.Kind() == reflect.Interface && !a.IsNil() && !b.IsNil() {
		a, b = a.Elem(), b.Elem()
	}
	switch {
	case a.Type() != b.Type():
		return fmt.Sprintf("%s: %s, %s", path, a.Type(), b.Type())
	case a.Kind() == reflect.Pointer && !a.IsNil() && !b.IsNil():
		return difference(path, a.Elem(), b.Elem())
	case a.Kind() == reflect.Struct:
		return fieldDifference(path, a, b)
	case a.Kind() == reflect.Slice && a.Type().Elem().Kind() != reflect.Uint8:
		return elementDifference(path, a, b)
	case !reflect.DeepEqual(a.Interface(), b.Interface()):
		return fmt.Sprintf("%s: %s, %s", path, short(a), short(b))
	}
	return ""
}

func fieldDifference(path string, a, b reflect.Value) string {
	for i := range a.NumField() {
		if field := a.Type().Field(i); field.IsExported() {
			if found := difference(path+"."+field.Name, a.Field(i), b.Field(i)); found != "" {
				return found
			}
		}
	}
	return ""
}

func elementDifference(path string, a, b reflect.Value) string {
	for i := range min(a.Len(), b.Len()) {
		if found := difference(fmt.Sprintf("%s[%d]", path, i), a.Index(i), b.Index(i)); found != "" {
			return found
		}
	}
	if a.Len() != b.Len() {
		return fmt.Sprintf("%s: %d and %d of them", path, a.Len(), b.Len())
	}
	return ""
}

func short(value reflect.Value) string {
	text := fmt.Sprintf("%v", value.Interface())
	if value.Kind() == reflect.Slice {
		text = fmt.Sprintf("%q", value.Interface())
	}
	if len(text) > 300 {
		text = text[:300] + fmt.Sprintf("... (%d)", len(text))
	}
	return text
}

func (a answer) difference(b answer) string {
	if sizeless.ReplaceAllString(a.err, "") != sizeless.ReplaceAllString(b.err, "") {
		return fmt.Sprintf("error: %q, %q", a.err, b.err)
	}
	if a.err != "" {
		return ""
	}
	return difference("", reflect.ValueOf(a.message), reflect.ValueOf(b.message))
}
