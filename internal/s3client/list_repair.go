package s3client

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"
)

// replacement is what SeaweedFS writes for a character that XML cannot have. Its listings of
// versions ignore encoding-type, so they show keys that do not exist, and their markers skip
// others.
const replacement = string(utf8.RuneError)

// replaced are the characters that a replacement can stand for.
const replaced = replacement + "\x00\x01\x02\x03\x04\x05\x06\x07\x08\x0b\x0c\x0e\x0f\x10\x11\x12\x13\x14\x15\x16" +
	"\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f\uFFFE\uFFFF"

// repairKeys gives the entries of a page, and its marker, the keys that the store really has. A key
// that cannot be found stays as it is listed, and the comparison reports it.
func (p *Pager) repairKeys(ctx context.Context, doc *versionsDocument) error {
	marker := doc.NextKeyMarker
	for i := 0; doc.rawKeys && i < len(doc.All); i++ {
		e := &doc.All[i]
		text := Undisguised(e.Key)
		if !strings.Contains(text, replacement) {
			continue
		}
		known := p.Query.Get("prefix")
		rest := []rune(text)
		key, err := p.findKey(ctx, e, known, string(rest[min(utf8.RuneCountInString(known), len(rest)):]))
		if err != nil {
			return err
		}
		if key == "" {
			continue
		}
		key = strings.ReplaceAll(key, string(Disguise),
			string(Disguised([]byte(string(Disguise)))))
		if e.Key == marker {
			doc.NextKeyMarker = key
		}
		e.Key = key
	}
	return nil
}

// findKey returns the key of an entry, or "". The key begins with known, and the listing shows its
// end as rest. It tries each character for each replacement, as a prefix of a listing.
func (p *Pager) findKey(ctx context.Context, e *listed, known, rest string) (string, error) {
	plain, rest, more := strings.Cut(rest, replacement)
	known += plain
	q := url.Values{"prefix": {known}, "max-keys": {"2"}}
	if !more {
		q.Set("max-keys", "1000")
	}
	if p.Query.Has("versions") {
		q.Set("versions", "")
	}
	doc, err := p.request(ctx, q)
	switch {
	case LacksListing(err): // it refuses the character
		return "", nil
	case err != nil || !slices.ContainsFunc(doc.All, func(f listed) bool { return f == *e || more && f.Key != "" }):
		return "", err
	case !more:
		return known, nil
	}
	for _, c := range replaced {
		if key, err := p.findKey(ctx, e, known+string(c), rest); key != "" || err != nil {
			return key, err
		}
	}
	return "", nil
}
