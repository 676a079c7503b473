package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode"

	encodings "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// normalizer replaces the line ends of Windows and of old Macs, and removes byte-order marks. A mark can also stand in the
// middle of a file that was joined from several files.
var normalizer = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "")

// Decode returns the text of a file in UTF-8, without byte-order marks and with lines that end with \n. The file may be
// in UTF-16 if it begins with a byte-order mark. Bytes in another encoding, such as Latin-1, stay as they are. The
// error neither names nor quotes the file.
func Decode(data []byte) (string, error) {
	text, _, err := transform.String(encodings.BOMOverride(transform.Nop), string(data))
	if err != nil {
		return "", err
	}
	// The files that buoy reads begin with an ASCII character, and one of its two bytes in UTF-16 is zero.
	if strings.Contains(text[:min(len(text), 2)], "\x00") {
		const problem = "has a zero byte on line 1, like UTF-16 without a byte-order mark; " +
			"allowed: UTF-8, or UTF-16 with that mark"
		return "", remedy.Add(errors.New(problem), "save it as UTF-8")
	}
	isUTF16 := bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff"))
	if isUTF16 && len(data)%2 != 0 { // Perhaps "echo >>" has added to the file. The decoder would accept that.
		return "", remedy.Add(errors.New("is in UTF-16, but ends with half a character"), "save it as UTF-8")
	}
	return normalizer.Replace(text), nil
}

// Lookalike describes the first character of text that is invisible or easily mistaken for another character. It returns ""
// if there is no such character.
func Lookalike(text string) string {
	for _, r := range text {
		name := ""
		switch {
		case r == '\u00a0' || r == '\u202f':
			name = "a no-break space"
		case r != ' ' && unicode.Is(unicode.Zs, r):
			name = "an unusual space"
		case strings.ContainsRune("“”„‟‘’‚‛«»", r):
			name = "a typographic quotation mark"
		case r >= '\u2010' && r <= '\u2015', r == '\u2212':
			name = "a typographic dash"
		case r >= '\uff01' && r <= '\uff5e':
			name = "a full-width character"
		case !unicode.IsPrint(r) && r != '\t' && r != '\n':
			name = "an invisible character"
		default:
			continue
		}
		return fmt.Sprintf("%s (%U)", name, r)
	}
	return ""
}
