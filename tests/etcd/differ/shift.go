// Translates revisions, which differ between the two clusters, to and from those of a round.

package main

import "reflect"

// The fields that hold a revision, in requests and answers.
var revisionFields = map[string]bool{
	"Revision": true, "CreateRevision": true, "ModRevision": true, "CompactRevision": true,
	"MinModRevision": true, "MaxModRevision": true, "MinCreateRevision": true, "MaxCreateRevision": true,
}

// shift adds by to every revision in a message that is set. Requests are drawn with revisions that count from the
// start of the round, and each server has its own start.
func shift(message any, by int64) { shiftValue(reflect.ValueOf(message), by) }

func shiftValue(value reflect.Value, by int64) {
	switch value.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !value.IsNil() {
			shiftValue(value.Elem(), by)
		}
	case reflect.Slice:
		for i := 0; i < value.Len() && value.Type().Elem().Kind() != reflect.Uint8; i++ {
			shiftValue(value.Index(i), by)
		}
	case reflect.Struct:
		for i := range value.NumField() {
			shiftField(value.Type().Field(i), value.Field(i), by)
		}
	}
}

func shiftField(field reflect.StructField, value reflect.Value, by int64) {
	if !field.IsExported() {
		return
	}
	if !revisionFields[field.Name] || value.Kind() != reflect.Int64 {
		shiftValue(value, by)
	} else if value.Int() > 0 {
		value.SetInt(value.Int() + by)
	}
}
