package oneline

import (
	"reflect"
	"strings"
	"unicode"
)

// Clean returns s with a space in place of each unprintable character, such as an escape, a line end, or a mark that
// reverses the direction of writing. Bytes that are not UTF-8 become U+FFFD, because some are controls to a terminal.
func Clean(s string) string { return blankUnless(s, isVisible) }

// CleanLines is like Clean, but keeps line ends and tabs. It is for buoy's own text that may quote others.
func CleanLines(s string) string {
	return blankUnless(s, func(r rune) bool { return isVisible(r) || r == '\n' || r == '\t' })
}

// blankUnless returns s with a space in place of each character for which keep returns false.
func blankUnless(s string, keep func(rune) bool) string {
	return strings.Map(func(r rune) rune {
		if keep(r) {
			return r
		}
		return ' '
	}, s)
}

// isVisible reports whether r is printable, and none of the fillers and selectors that count as printable but show nothing.
func isVisible(r rune) bool {
	return unicode.IsPrint(r) && (r <= unicode.MaxLatin1 || !unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector))
}

// CleanError returns an error that wraps err, and whose text has passed through Clean. It returns err itself if err is nil
// or its text is clean already.
func CleanError(err error) error {
	if err == nil || Clean(err.Error()) == err.Error() {
		return err
	}
	return cleanedError{err}
}

type cleanedError struct{ error }

func (e cleanedError) Error() string { return Clean(e.error.Error()) }

func (e cleanedError) Unwrap() error { return e.error }

// CleanFields applies clean to each string in the value that pointer points at, usually a message that has just been
// decoded. It uses reflection, so that a field that is added to the message later cannot be forgotten.
func CleanFields(pointer any, clean func(string) string) {
	cleanValue(reflect.ValueOf(pointer).Elem(), clean)
}

func cleanValue(v reflect.Value, clean func(string) string) {
	switch v.Kind() {
	case reflect.String:
		if v.CanSet() {
			v.SetString(clean(v.String()))
		}
	case reflect.Pointer:
		cleanValue(v.Elem(), clean)
	case reflect.Struct:
		for i := range v.NumField() { // v.Fields would allocate, and every message and log entry passes here.
			// The fields of an embedded struct are decoded even if its type is not exported.
			if field := v.Field(i); field.CanSet() || field.Kind() == reflect.Struct {
				cleanValue(field, clean)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			cleanValue(v.Index(i), clean)
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			value := cleanCopy(v.MapIndex(key), clean)
			v.SetMapIndex(key, reflect.Value{})
			v.SetMapIndex(cleanCopy(key, clean), value)
		}
	default:
		// Numbers and booleans hold no text. Values in interfaces are not cleaned.
	}
}

// cleanCopy returns a clean copy of a map's key or value. A copy is needed because reflection cannot change them in place.
func cleanCopy(v reflect.Value, clean func(string) string) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	cleanValue(copied, clean)
	return copied
}
