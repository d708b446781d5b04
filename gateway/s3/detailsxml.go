package s3

import (
	"maps"
	"regexp"
	"slices"
)

// ObjectDetails is what MinIO adds to the objects of a listing with metadata=true.
type ObjectDetails struct {
	Metadata map[string]string // maps the names of headers to their values
	Tags     string            // encoded as in the header x-amz-tagging
}

var elementName = regexp.MustCompile(`^[A-Za-z][\w.-]*$`)

// details writes the metadata and tags of a listed object. Each header becomes an element of the
// same name, so headers whose names are not valid in XML are left out.
func (x *XML) details(d *ObjectDetails) {
	if len(d.Metadata) > 0 {
		x.Open("UserMetadata")
		for _, name := range slices.Sorted(maps.Keys(d.Metadata)) {
			if elementName.MatchString(name) {
				x.Text(name, d.Metadata[name])
			}
		}
		x.Close("UserMetadata")
	}
	x.Optional("UserTags", d.Tags)
}
