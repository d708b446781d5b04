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

// copySourceNames returns the source of a copy as policies see it. It removes the escapes, so that
// another spelling does not get around a policy. It returns the source with and without a leading
// slash, because policies have both forms.
func (c *call) copySourceNames() []string {
	path, _, _, err := splitCopySource(c.header("X-Amz-Copy-Source"))
	if err != nil || path == "" { // the handler refuses such a source
		return nil
	}
	return []string{path, "/" + path}
}

// escapedVersion matches a "?versionId=" that a client has escaped together with the key.
var escapedVersion = regexp.MustCompile(`%3[Ff]versionId(?:=|%3[Dd])([\w.-]+)$`)

// otherInterpretations returns what else a client may mean by an ambiguous x-amz-copy-source, each
// in an unambiguous spelling. An unescaped plus may be a plus and not a space, and "?versionId="
// may have been escaped together with the key.
func otherInterpretations(header string) []string {
	// Begin with the header itself, and add the spelling with an unescaped "?versionId=" if that
	// differs.
	all := slices.Compact([]string{header, escapedVersion.ReplaceAllString(header, "?versionId=$1")})
	if strings.Contains(header, "+") {
		for _, source := range all {
			all = append(all, strings.ReplaceAll(source, "+", "%2B"))
		}
	}
	return all[1:] // leave out the header itself
}

// copyAnyInterpretation calls copyFrom. If the source does not exist as Amazon would parse the
// header, it calls copyFrom again for each result of otherInterpretations. Each attempt is
// authorised like a request of its own.
func (g *Gateway) copyAnyInterpretation(c *call, copyFrom handler) error {
	firstErr := copyFrom(g, c)
	if !c.lacksSource(firstErr) {
		return firstErr
	}
	header := c.header("X-Amz-Copy-Source")
	source := c.record.copied
	for _, other := range otherInterpretations(header) {
		c.r.Header.Set("X-Amz-Copy-Source", other)
		if _, _, err := parseCopySource(other); err != nil || c.authorize() != nil {
			continue
		}
		if err := copyFrom(g, c); !c.lacksSource(err) {
			return err
		}
	}

	// No interpretation has found a source. Report the error for the header as it was sent.
	c.r.Header.Set("X-Amz-Copy-Source", header)
	c.record.copied = source
	return firstErr
}

// lacksSource reports whether a copy may have failed because its source is missing. AccessDenied
// counts too, because callers get it for a missing key if they may not list the bucket or read that
// key.
func (c *call) lacksSource(err error) bool {
	if c.record.copied == nil || c.record.copied.found {
		return false
	}
	return errors.Is(err, s3.ErrNoSuchKey) || errors.Is(err, s3.ErrNoSuchVersion) || errors.Is(err, s3.ErrAccessDenied)
}
