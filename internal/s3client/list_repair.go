package s3client

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"
)

// replacement is the Unicode replacement character, which SeaweedFS writes for a character that XML
// cannot have. Its listings of versions ignore encoding-type. So they show keys that do not exist,
// and their markers skip other keys.
const replacement = string(utf8.RuneError)

// replaced has the characters for which the store may have written the Unicode replacement
// character.
const replaced = replacement + "\x00\x01\x02\x03\x04\x05\x06\x07\x08\x0b\x0c\x0e\x0f\x10\x11\x12\x13\x14\x15\x16" +
	"\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f\uFFFE\uFFFF"

// repairKeys restores the real keys in a page, and in its marker, where the store has written
// replacement characters. A key that cannot be found stays as it is listed, and a later comparison
// with the store reports it.
func (p *Pager) repairKeys(ctx context.Context, doc *versionsDocument) error {
	marker := doc.NextKeyMarker
	// Only a page with unencoded keys can have replacement characters.
	for i := 0; doc.rawKeys && i < len(doc.All); i++ {
		e := &doc.All[i]
		text := Undisguised(e.Key)
		if !strings.Contains(text, replacement) {
			continue
		}
		// The real key is sure to begin with the prefix of the query, so only the rest of the key
		// has to be searched for.
		known := p.Query.Get("prefix")
		runes := []rune(text)
		rest := string(runes[min(utf8.RuneCountInString(known), len(runes)):])
		key, err := p.findKey(ctx, e, known, rest)
		if err != nil {
			return err
		}
		if key == "" {
			continue
		}
		// [Undisguised] will be applied to the repaired key as to all others. So escape the
		// character [Disguise] if the real key has it.
		key = strings.ReplaceAll(key, string(Disguise), string(Disguised([]byte(string(Disguise)))))
		if e.Key == marker {
			doc.NextKeyMarker = key
		}
		e.Key = key
	}
	return nil
}

// findKey returns the real key of an entry, or "" if it finds none. The parameter "known" is the
// certain beginning of the key, and "rest" is the remainder as the listing shows it. For each
// Unicode replacement character in that remainder, findKey tries all characters that it can stand
// for, and lists the store with the resulting prefix.
func (p *Pager) findKey(ctx context.Context, e *listed, known, rest string) (string, error) {
	// Add the text before the first replacement character to "known". The variable "more" says that
	// there is such a character, and "rest" keeps what follows it.
	plain, rest, more := strings.Cut(rest, replacement)
	known += plain

	// If a replacement character follows, it is enough to see whether any key has the prefix.
	// Otherwise the prefix is the whole key, and the listing must be long enough to include e.
	q := url.Values{"prefix": {known}, "max-keys": {"2"}}
	if !more {
		q.Set("max-keys", "1000")
	}
	if p.Query.Has("versions") {
		q.Set("versions", "")
	}
	doc, err := p.request(ctx, q)
	if LacksListing(err) { // the store refuses this character in a prefix
		return "", nil
	}
	if err != nil {
		return "", err
	}
	// While the key has more replacement characters, any listed key with the prefix is a reason to
	// search on. When it has none left, the listing must have e itself.
	isLead := func(f listed) bool {
		isAnyKey := more && f.Key != ""
		return f == *e || isAnyKey
	}
	if !slices.ContainsFunc(doc.All, isLead) {
		return "", nil
	}
	if !more {
		return known, nil
	}
	for _, c := range replaced {
		if key, err := p.findKey(ctx, e, known+string(c), rest); key != "" || err != nil {
			return key, err
		}
	}
	return "", nil
}
