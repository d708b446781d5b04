package apply

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"ostor/gateway/policy"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
	"ostor/internal/text/parse"
	"ostor/internal/text/yamldoc"
)

// document returns the readers of the fields policy and policyFile. Only one of the two may be set.
func (r *reader) document(to *json.RawMessage) fields {
	// once wraps a reader so that it records a mistake if the other field has set the policy.
	once := func(read func(*yaml.Node)) func(*yaml.Node) {
		return func(n *yaml.Node) {
			if *to != nil {
				r.Fail(n.Line, "write policy or policyFile, not both")
			}
			read(n)
		}
	}
	return fields{"policy": once(func(n *yaml.Node) { *to = r.inlinePolicy(n) }),
		"policyFile": once(value(r, to, r.policyFile))}
}

// policyFile reads and checks the policy in a file, and returns it as compact JSON.
func (r *reader) policyFile(name string) (json.RawMessage, error) {
	name, err := r.path(name)
	if err != nil {
		return nil, err
	}
	text, err := parse.TextFile(name, parse.PolicyLimit)
	if err == nil {
		err = r.include(string(text))
	}
	if err != nil {
		return nil, err
	}
	doc, line, err := r.checkPolicy(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: line %d: %w", name, line, err)
	}
	return doc, nil
}

// inlinePolicy reads a policy in YAML, or a string with JSON.
func (r *reader) inlinePolicy(n *yaml.Node) json.RawMessage {
	var j jsonText
	switch {
	case n.Kind == yaml.MappingNode:
		j.write(n)
	case strings.HasPrefix(strings.TrimSpace(n.Value), "{"):
		j.WriteString(n.Value)
	default:
		r.Fail(n.Line, "policy wants a document with a Statement; names belong in policies, and files in policyFile")
		return nil
	}
	doc, line, err := r.checkPolicy(j.String())
	// Convert the line of a mistake in the JSON to its line in the YAML file.
	switch {
	case err == nil:
	case n.Style == yaml.LiteralStyle:
		// The JSON is a block after "|", whose lines follow the line of the node.
		r.Fail(n.Line+line, "%v", err)
	default:
		r.Fail(cmp.Or(j.lines[line], n.Line), "%v", err)
	}
	return doc
}

// checkPolicy expands each ${NAME} in a policy, validates the policy, and returns it as compact
// JSON. With an error, it returns the line of the mistake.
func (r *reader) checkPolicy(text string) (_ json.RawMessage, line int, err error) {
	var expanded strings.Builder
	for part := range strings.Lines(text) {
		line++
		part, err = r.expand(part, inJSON)
		if err != nil {
			return nil, line, err
		}
		expanded.WriteString(part)
	}
	doc, err := iam.CheckDocument(entity.Document{Text: expanded.String()})
	if e, ok := errors.AsType[*policy.Error](err); ok {
		// If the path is empty, TrimPrefix removes the separator.
		return nil, e.Line, errors.New(strings.TrimPrefix(e.Path+": "+e.Message, ": "))
	}
	// Other errors have no position, and are reported at the first line.
	const firstLine = 1
	return json.RawMessage(doc.Text), firstLine, err
}

// jsonText converts YAML to JSON. Each YAML node begins a new line of JSON, so that the line of a
// mistake in the JSON identifies the node.
type jsonText struct {
	strings.Builder
	// lines maps each line number of the JSON to the line of its node in the YAML file. The first
	// line of the JSON is empty, so the keys begin at 2.
	lines map[int]int
}

// write appends a YAML node and all its children as JSON.
func (j *jsonText) write(n *yaml.Node) {
	if j.lines == nil {
		j.lines = map[int]int{}
	}
	// Begin a new line of JSON for this node, and record from which line of the YAML file the node
	// comes. Line 1 of the JSON is empty, so the first node is in line 2.
	j.lines[len(j.lines)+2] = n.Line
	j.WriteByte('\n')
	comma := func(i int) {
		if i > 0 {
			j.WriteByte(',')
		}
	}
	switch {
	case n.Kind == yaml.MappingNode:
		j.WriteByte('{')
		// The content alternates between keys and values.
		for i := 0; i < len(n.Content); i += 2 {
			comma(i)
			j.write(n.Content[i])
			j.WriteByte(':')
			j.write(yamldoc.Target(n.Content[i+1]))
		}
		j.WriteByte('}')
	case n.Kind == yaml.SequenceNode:
		j.WriteByte('[')
		for i, item := range yamldoc.Items(n) {
			comma(i)
			j.write(item)
		}
		j.WriteByte(']')
	case yamldoc.IsNull(n) || yamldoc.HasTag(n):
		// A node with a tag, such as CloudFormation's !Sub, becomes null. No valid policy contains
		// null, so the validation reports the node.
		j.WriteString("null")
	default:
		// Policies accept numbers and booleans as strings, so every scalar becomes a string.
		text, _ := json.Marshal(n.Value)
		j.Write(text)
	}
}
