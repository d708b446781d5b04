package gateway

import (
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"ostor/gateway/s3"
)

// splitCopySource returns "bucket/key" and the version in a value of x-amz-copy-source, without
// their escapes. As at Amazon, any slash may be escaped, and a plus is a space. The copy and the
// conditions of policies both read the source with this function.
func splitCopySource(header string) (path, version string, versioned bool, err error) {
	path, version, versioned = strings.Cut(header, "?versionId=")
	path, err = url.QueryUnescape(path)
	if err == nil {
		version, err = url.PathUnescape(version)
	}
	if err != nil {
		return "", "", false, badArgument("x-amz-copy-source", header, "Copy Source must be URL encoded.")
	}
	return strings.TrimPrefix(path, "/"), version, versioned, nil
}

// copySourceNames returns the source of a copy for policies, so that another spelling does not get
// around one. It returns it with and without a leading slash, because policies have both forms.
func (c *call) copySourceNames() []string {
	path, _, _, err := splitCopySource(c.header("X-Amz-Copy-Source"))
	if err != nil || path == "" { // the handler refuses it
		return nil
	}
	return []string{path, "/" + path}
}

var escapedVersion = regexp.MustCompile(`%3[Ff]versionId(?:=|%3[Dd])([\w.-]+)$`)

// otherReadings returns what else the sender of a source may mean, in a spelling that says it
// clearly: a plus that is not escaped can be a plus, and the version can be escaped with the key.
func otherReadings(header string) []string {
	all := slices.Compact([]string{header, escapedVersion.ReplaceAllString(header, "?versionId=$1")})
	if strings.Contains(header, "+") {
		for _, source := range all {
			all = append(all, strings.ReplaceAll(source, "+", "%2B"))
		}
	}
	return all[1:]
}

// copyAnyReading calls copyFrom. If the source that Amazon would read is missing, it tries the
// other readings. Each of them is authorised like a request of its own.
func (g *Gateway) copyAnyReading(c *call, copyFrom handler) error {
	first := copyFrom(g, c)
	if !c.lacksSource(first) {
		return first
	}
	header := c.header("X-Amz-Copy-Source")
	source := c.record.copied
	for _, other := range otherReadings(header) {
		c.r.Header.Set("X-Amz-Copy-Source", other)
		if _, _, err := parseCopySource(other); err != nil || c.authorize() != nil {
			continue
		}
		if err := copyFrom(g, c); !c.lacksSource(err) {
			return err
		}
	}
	c.r.Header.Set("X-Amz-Copy-Source", header)
	c.record.copied = source
	return first
}

// lacksSource reports whether a copy has failed because its source is missing. Callers who may not
// list the bucket or read that key are only told that access is denied.
func (c *call) lacksSource(err error) bool {
	return c.record.copied != nil && !c.record.copied.found &&
		(errors.Is(err, s3.ErrNoSuchKey) || errors.Is(err, s3.ErrNoSuchVersion) || errors.Is(err, s3.ErrAccessDenied))
}
