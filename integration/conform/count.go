package conform

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// count adds a request to the statistics that Run logs. Requests are grouped by method, kind of
// path and sub-resource, such as "PUT /bucket/key?acl".
func (s *Site) count(st *step) {
	path, query, _ := strings.Cut(st.target, "?")
	bucket, key, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	name := st.method + " /"
	if bucket != "" {
		name += "bucket"
	}
	if key != "" {
		name += "/key"
	}
	for p := range strings.SplitSeq(query, "&") {
		parameter, _, hasValue := strings.Cut(p, "=")
		isBare := parameter != "" && !hasValue
		// A sub-resource is a parameter without a value, or the parameter uploadId.
		if isBare || parameter == "uploadId" {
			name += "?" + parameter
			break
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tried == nil {
		s.tried = make(map[string]int)
	}
	s.tried[name]++
}

// report returns a text with the total number of requests that were sent, and the number for each
// operation.
func (s *Site) report() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	total := 0
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(s.tried)) {
		total += s.tried[name]
		fmt.Fprintf(&b, "\n%6d %s", s.tried[name], name)
	}
	return fmt.Sprintf("%d requests:%s", total, b.String())
}
