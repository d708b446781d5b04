package policy

import (
	"slices"
	"strings"
)

// Paths returns the places that a policy spells out for the caller of r to list or to upload, each
// as BUCKET/PREFIX with the values of its variables. They come from resources and, for the bucket
// r.Resource, from conditions on s3:prefix. A Deny contributes only its exceptions.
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
		if s.deny == s.notResource {
			paths = append(paths, s.resourcePaths(r)...)
		}
		if r.Resource != "" && s.hasResource(r) != s.notResource {
			paths = append(paths, s.prefixPaths(r)...)
		}
	}
	return paths
}

// Paths is [Policy.Paths] for all policies.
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

func (s *statement) resourcePaths(r *Request) (paths []string) {
	for _, resource := range s.resources {
		start, whole, ok := resource.start(r)
		switch inBucket := strings.Contains(start, "/"); {
		case !ok:
		case whole && !inBucket:
			paths = append(paths, start+"/")
		case inBucket && (!whole || strings.HasSuffix(start, "/")): // otherwise it is one object
			paths = append(paths, start)
		}
	}
	return paths
}

func (s *statement) prefixPaths(r *Request) (paths []string) {
	for _, c := range s.conditions {
		if c.key != "s3:prefix" || c.isNull || c.op.negated != s.deny {
			continue
		}
		for i := range c.operands {
			if start, whole, ok := c.operands[i].pat.start(r); ok && (!whole || strings.HasSuffix(start, "/")) {
				paths = append(paths, r.Resource+"/"+start)
			}
		}
	}
	return paths
}

// maxPath is more than the name of a bucket and a key can have together.
const maxPath = 2 << 10

// start returns the text before the first wildcard, and whether that is the whole pattern. ok is
// false when a variable has no value.
func (p pattern) start(r *Request) (text string, whole, ok bool) {
	p, ok = p.expand(r, maxPath)
	if len(p.parts) > 0 && p.parts[0].kind == partText {
		text = p.parts[0].text
	}
	return text, !slices.ContainsFunc(p.parts, func(v part) bool { return v.kind != partText }), ok
}
