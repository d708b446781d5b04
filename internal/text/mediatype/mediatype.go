// Package mediatype guesses the media type of a file from its name. Unlike package mime, it reads
// no file of the host, so a name has the same type everywhere.
//
// The types are the ones that MinIO and mc use, even where another type is registered, as for
// text/yaml. The table leaves out rare formats of single vendors, and rare dialects of XML.
package mediatype

import (
	"cmp"
	_ "embed"
	"path"
	"strings"
	"sync"
)

// Unknown is the type of a name whose extension is not in the table.
const Unknown = "application/octet-stream"

// ByName returns the media type for the last extension of a name, in any letter case. The type has
// no parameters such as charset.
func ByName(name string) string {
	return cmp.Or(byExtension()[strings.ToLower(strings.TrimPrefix(path.Ext(name), "."))], Unknown)
}

// table lists the media types as words of three forms. "image/" sets the type for the subtypes
// after it. "jpeg=jpe,jpg" is a subtype with its extensions, and "png" is short for "png=png".
//
//go:embed types.txt
var table string

// byExtension returns a map from each extension, without its dot, to its media type. It parses
// table at the first call.
var byExtension = sync.OnceValue(func() map[string]string {
	types := map[string]string{}
	top := ""
	for word := range strings.FieldsSeq(table) {
		if strings.HasSuffix(word, "/") {
			top = word
			continue
		}
		subtype, extensions, _ := strings.Cut(word, "=")
		for extension := range strings.SplitSeq(cmp.Or(extensions, subtype), ",") {
			types[extension] = top + subtype
		}
	}
	return types
})
