package policy

import (
	"slices"
	"strings"
)

// Paths returns the folders that the policy may let the caller of r list or upload to. Each has the
// form BUCKET/PREFIX, with its variables replaced. They come from resources and, for the bucket
// r.Resource, from conditions on s3:prefix. A Deny contributes only the folders that it exempts.
//
// The paths are candidates: [Policy.Decide] says what the caller may do there.
func (p *Policy) Paths(r *Request) (paths []string) {
	if p == nil {
		return nil
	}
	for _, s := range p.Narrow(r).statements {
		if !s.hasAction("s3:listbucket", nil) && !s.hasAction("s3:putobject", nil) {
			continue
		}
		// The caller may have access to the Resource of an Allow, and to the NotResource of a Deny.
		leavesResourcesOpen := s.deny == s.notResource
		if leavesResourcesOpen {
			paths = append(paths, s.resourcePaths(r)...)
		}
		if r.Resource != "" && s.hasResource(r) != s.notResource { // the statement covers the bucket
			paths = append(paths, s.prefixPaths(r)...)
		}
	}
	return paths
}

// Paths returns the folders that [Policy.Paths] finds in all policies of the identity.
func (id *Identity) Paths(r *Request) (paths []string) {
	if id == nil {
		return nil
	}
	for i := range id.Layers {
		for _, named := range id.Layers[i].Policies {
			paths = append(paths, named.Policy.Paths(id.Layers[i].view(r))...)
		}
	}
	return paths
}

// resourcePaths returns the buckets and folders that the statement's resources name.
func (s *statement) resourcePaths(r *Request) (paths []string) {
	for _, resource := range s.resources {
		// "start" is the text of the resource before its first wildcard, and "whole" says that it
		// has no wildcard.
		start, whole, ok := resource.start(r)
		inBucket := strings.Contains(start, "/")
		switch {
		case !ok: // a variable has no value
		case whole && !inBucket: // the resource is the name of a bucket
			paths = append(paths, start+"/")
		case inBucket && isFolder(start, whole):
			paths = append(paths, start)
		}
	}
	return paths
}

// prefixPaths returns the folders of the bucket r.Resource that the statement's conditions on
// s3:prefix leave open. These are the values of an operator that is not negated in an Allow, and
// those of a negated operator in a Deny.
func (s *statement) prefixPaths(r *Request) (paths []string) {
	for _, c := range s.conditions {
		if c.key != "s3:prefix" || c.isNull || c.op.negated != s.deny {
			continue
		}
		for i := range c.operands {
			// "start" is the text of the value before its first wildcard, and "whole" says that it
			// has no wildcard.
			if start, whole, ok := c.operands[i].pat.start(r); ok && isFolder(start, whole) {
				paths = append(paths, r.Resource+"/"+start)
			}
		}
	}
	return paths
}

// isFolder reports whether a pattern names a folder or prefix, and not a single object. start is
// the pattern's text before its first wildcard, and whole says that it has no wildcard.
func isFolder(start string, whole bool) bool { return !whole || strings.HasSuffix(start, "/") }

// maxPath limits a path after its variables are replaced. It is more bytes than the name of a
// bucket and a key can have together.
const maxPath = 2 << 10

// start returns the text before the first wildcard, and whether that is the whole pattern. ok is
// false when a variable has no value.
func (p pattern) start(r *Request) (text string, whole, ok bool) {
	p, ok = p.expand(r, maxPath)
	if len(p.parts) > 0 && p.parts[0].kind == partText {
		text = p.parts[0].text
	}
	// The text is the whole pattern if the pattern has no wildcard.
	return text, !slices.ContainsFunc(p.parts, func(v part) bool { return v.kind != partText }), ok
}
