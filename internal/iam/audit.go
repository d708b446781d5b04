package iam

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"ostor/internal/iam/entity"
)

// commit stores the changes, and writes a line to the audit log before and after that. The first
// line says what is about to happen. The second says how it ended, with the old and the new values.
func (t *Tx) commit() error {
	before, after := t.Changes()
	if len(before)+len(after) == 0 {
		return nil
	}
	if t.service.Audit == nil {
		return t.store.Commit(t.ctx)
	}

	// The gateway may refuse a customer who fills the audit log too fast.
	if !t.isOperator() && t.caller.Admit != nil {
		done, err := t.caller.Admit()
		if err != nil {
			return err
		}
		defer done()
	}

	// Describe the change for the log: the actions, the changed entities, and their values.
	arns := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(arns)
	entry := t.caller.Entry
	entry.Action = strings.Join(t.actions, " ")
	entry.Subject = strings.Join(slices.Compact(arns), " ")
	oldValues := t.auditValues(before, after)
	newValues := t.auditValues(after, before)
	effects, err := t.store.Effects()
	if err != nil {
		return err
	}

	change, err := t.service.Audit.Start(t.ctx, entry)
	if err != nil {
		return err
	}
	change.Effects = effects
	err = t.store.Commit(t.ctx)
	change.End(oldValues, newValues, err)
	return err
}

// maxLogged bounds the size of a value in the audit log, so that customers cannot fill the log.
// Longer values appear as their hash.
const maxLogged = 4 << 10

// auditValues returns what the audit log shows of some entities: their id, and the fields and list
// items that differ from other. Both maps have the JSON of entities by ARN, one before the change
// and one after it.
//
// Equal items are left out because a user may have hundreds of keys, among which a reader would not
// find the new one. Groups and policies appear as ARNs, because their ids tell a reader nothing.
func (t *Tx) auditValues(entities, other map[string]json.RawMessage) map[string]map[string]json.RawMessage {
	out := map[string]map[string]json.RawMessage{}
	for arn, text := range entities {
		var fields, others map[string]json.RawMessage
		_ = json.Unmarshal(text, &fields)
		// The map "other" lacks an entity that was created or deleted. Then "others" stays nil.
		_ = json.Unmarshal(other[arn], &others)
		for name, value := range fields {
			if name != "id" && slices.Equal(value, others[name]) {
				delete(fields, name)
				continue
			}
			// Of a list, show only the items that the other state lacks. Replace a value that is
			// still too long by its hash and size.
			fields[name] = withoutItems(value, others[name])
			if len(fields[name]) > maxLogged {
				fields[name] = fmt.Appendf(nil, `{"sha256":"%x","bytes":%d}`, sha256.Sum256(value), len(value))
			}
		}
		// These three fields have the ids of policies and groups. Replace the ids by ARNs.
		for _, name := range [...]string{"attached", "boundary", "groups"} {
			if ids, ok := fields[name]; ok {
				fields[name] = anyID.ReplaceAllFunc(ids, t.arnOf)
			}
		}
		out[arn] = fields
	}
	return out
}

var anyID = regexp.MustCompile(`"[[:xdigit:]]{16}"`)

// arnOf turns the JSON text of an entity's id into the JSON text of its ARN. It returns the text
// unchanged if the entity can't be read.
func (t *Tx) arnOf(text []byte) []byte {
	var id entity.ID
	if json.Unmarshal(text, &id) == nil {
		if e, _ := t.store.ByID(t.ctx, id); e != nil {
			text, _ = json.Marshal(e.ARN())
		}
	}
	return text
}

// withoutItems returns the JSON list value without the items of the list other. If either is not a
// list, it returns value unchanged.
func withoutItems(value, other json.RawMessage) json.RawMessage {
	var items, others []json.RawMessage
	if json.Unmarshal(value, &items) != nil || json.Unmarshal(other, &others) != nil {
		return value
	}
	inOther := func(item json.RawMessage) bool {
		return slices.ContainsFunc(others, func(o json.RawMessage) bool { return slices.Equal(o, item) })
	}
	rest, _ := json.Marshal(slices.DeleteFunc(items, inOther)) // cannot fail: the items are valid JSON
	return rest
}
