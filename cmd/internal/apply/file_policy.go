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

// document returns the two fields that can have a policy.
func (r *reader) document(to *json.RawMessage) fields {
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
	switch {
	case err == nil:
	case n.Style == yaml.LiteralStyle:
		r.Fail(n.Line+line, "%v", err)
	default:
		r.Fail(cmp.Or(j.lines[line], n.Line), "%v", err)
	}
	return doc
}

// checkPolicy returns a policy with its ${NAME} expanded and without its spaces, or a mistake and
// its line.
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
		return nil, e.Line, errors.New(strings.TrimPrefix(e.Path+": "+e.Message, ": "))
	}
	return json.RawMessage(doc.Text), 1, err
}

// jsonText is YAML as JSON. Each node begins a line, so that a mistake leads back to its node.
type jsonText struct {
	strings.Builder
	lines map[int]int // the line in the file for each line of the text, from the second one
}

func (j *jsonText) write(n *yaml.Node) {
	if j.lines == nil {
		j.lines = map[int]int{}
	}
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
	case yamldoc.IsNull(n) || yamldoc.HasTag(n): // such as CloudFormation's !Sub; no policy has null
		j.WriteString("null")
	default: // policies take numbers and booleans as strings
		text, _ := json.Marshal(n.Value)
		j.Write(text)
	}
}
