package ctl

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/auditquery"
	"ostor/cmd/internal/config"
	"ostor/fsbackend"
	"ostor/gateway/admin"
	"ostor/gateway/audit"
	"ostor/internal/cli"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// auditCommand returns ostor audit, which prints or verifies the audit log.
func auditCommand() *cobra.Command {
	var asJSON, verify, withNames bool
	var since, subject, user, accessKey string
	cmd := &cobra.Command{
		Use:   "audit [DIR]",
		Short: "show and verify the log of administrative changes",
		Long: `audit prints the audit log of the store in DIR (or OSTOR_MOUNT). The log records who changed users,
keys, policies, settings, quotas and the settings of buckets, and with which access key. It also has
the administrative requests that were refused, and the objects that were repaired. On a terminal, or
with --names, audit prints names in place of ids. The flags also take the names of
deleted accounts, users and keys.

Each line of the log contains the hash of the line before it. audit verifies this chain, which
reveals a changed line. The chain cannot reveal that the end of the log was cut off. To detect that,
run audit --verify, and keep the last hash of each host in a safe place. Later, each saved hash must
either still be the last hash, or appear in the log:

  grep HASH /mnt/cluster/ostor/audit/*/*.jsonl

` + exitCodes,
		Example: `  ostor audit --since 24h
  ostor audit --subject bucket1 --json
  ostor audit --access-key 38e7f6c011776e8d7902
  ostor audit --verify`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, "cluster-key", "run-dir", "tls-cert", "tls-key", "tls-ca")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		begin, err := cli.ParseTime("since", since, time.Now())
		if err != nil {
			return err
		}
		dir, err := config.DirArg(args)
		if err != nil {
			return err
		}
		fs, err := fsbackend.NewOS(dir)
		if err != nil {
			return err
		}
		ctx := cmd.Context()
		out := cmd.OutOrStdout()

		// Turn the flags into a query. To translate between names and ids, the names in the log
		// must be collected first.
		people := &auditNames{store: &nameBook{settings: settings, dir: dir}}
		withNames = withNames || progress.IsTerminal(out)
		q := auditquery.Query{Since: begin, Subject: subject, AccessKey: accessKey, BothLines: asJSON}
		if withNames || user != "" || subject != "" {
			if err := people.read(fs); err != nil {
				return err
			}
		}
		if bucket, ok := strings.CutPrefix(subject, "s3://"); ok {
			q.Subject = cmp.Or(strings.TrimSuffix(bucket, "/"), subject)
		}
		if err := selectPeople(ctx, &q, people, user); err != nil {
			return err
		}

		// Print the selected entries. --verify prints only the end of each host's hash chain
		// instead.
		show := func(e *audit.Entry) error {
			switch {
			case verify:
				return nil
			case asJSON:
				return json.NewEncoder(out).Encode(e)
			case withNames:
				return printEntry(out, named(*e, people.namesOf(ctx, e.User, e.Subject)))
			}
			return printEntry(out, e)
		}
		chains, err := q.Each(fs, show)
		if err != nil || !verify {
			return err
		}
		for _, c := range chains {
			if _, err := fmt.Fprintln(out, c); err != nil {
				return err
			}
		}
		return nil
	}
	cmd.Flags().BoolVar(&withNames, "names", false, "print names in place of ids, as on a terminal")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print each entry as a line of JSON, with the values before and after")
	cmd.Flags().BoolVar(&verify, "verify", false, "print only the number of lines and the last hash of each host")
	cmd.Flags().StringVar(&since, "since", "",
		"print entries since this `TIME`: 24h, 7d, 2026-12-31 or 2026-12-31T08:00:00Z")
	cmd.Flags().StringVar(&subject, "subject", "",
		"print entries about this `USER` (address, name, key or id) or bucket")
	cmd.Flags().StringVar(&user, "user", "", "print requests sent by this `USER` (address, name, key or id)")
	cmd.Flags().StringVar(&accessKey, "access-key", "",
		"print requests signed with this access `KEY`, or with its temporary keys")
	return cmd
}

// selectPeople resolves the flags --user and --subject to ids, and adds these ids to the query.
// user is the value of --user. The value of --subject is already in q.Subject.
func selectPeople(ctx context.Context, q *auditquery.Query, people *auditNames, user string) error {
	if isID(user) {
		q.Users = []string{user}
	} else if user != "" {
		senders, err := people.find(ctx, user)
		if err != nil {
			return err
		}
		for _, w := range senders {
			q.Users = append(q.Users, w.ID)
		}
	}

	if q.Subject == "" {
		return nil
	}
	looksLikeUser := strings.Contains(q.Subject, "@") || isID(q.Subject)
	if people.subjects[q.Subject] && !looksLikeUser {
		// The log has entries with exactly this subject, so the subject names a bucket or the like,
		// and not a user.
		return nil
	}
	// Look the subject up as an account or user, so that the query selects the entries about them.
	var err error
	q.About, err = people.find(ctx, q.Subject)
	if errors.Is(err, fault.Invalid) {
		return err
	}
	// Only an ambiguous name, which is fault.Invalid, is an error. Other errors of the lookup are
	// ignored, so that the log of a stopped store can be searched too.
	return nil
}

// named returns a copy of an audit entry with names in place of ids. If the entry is about a
// deleted account or user, the subject becomes the e-mail address that the entry has recorded.
func named(e audit.Entry, names admin.Names) *audit.Entry {
	var before struct{ ID, Email string }
	subjectHasNoName := names[e.Subject].ID == ""
	if subjectHasNoName && json.Unmarshal(e.Before, &before) == nil && before.ID == e.Subject {
		e.Subject = cmp.Or(before.Email, e.Subject)
	}
	e.User = names.Of(e.User)
	e.Subject = names.Of(e.Subject)

	// Append the changed access keys to the subject. The old and new value show the user's whole
	// list of keys, which is cut off in the output, so they may not show which key has changed.
	var keys []string
	for _, effect := range e.Effects {
		if effect.Kind == "key" {
			keys = append(keys, effect.Name)
		}
	}
	keys = slices.Compact(keys)
	if len(keys) > 0 {
		e.Subject += " (" + strings.Join(keys, ", ") + ")"
	}
	return &e
}

// printEntry prints an audit entry in one line, with the old and new value of each changed field.
func printEntry(w io.Writer, e *audit.Entry) error {
	by := e.Address
	if e.User != "" {
		by = e.User + " " + by
	}
	line := fmt.Sprintf("%s  %-7s  %s %s  by %s", e.Time.Format(time.RFC3339), e.State, e.Action, e.Subject, by)
	// The entry of a repair lists the repaired files in the field After. For any other completed
	// change, show the old and new values.
	var repair struct{ Files []string }
	if e.Via == audit.ViaRepair && json.Unmarshal(e.After, &repair) == nil {
		line += "  in " + strings.Join(repair.Files, ", ")
	} else if e.State == audit.Done {
		line += changedFields(e)
	}
	if e.Error != "" {
		line += "  " + e.Error
	}
	// Skipped counts the earlier refused requests that got no line of their own.
	if e.Skipped > 0 {
		line += fmt.Sprintf("  (and %d more since the last line)", e.Skipped)
	}
	if e.AccessKey != "" {
		line += "  with key " + e.AccessKey
	}
	if e.ParentKey != "" {
		line += " from " + e.ParentKey
	}
	_, err := fmt.Fprintln(w, escape.Line(line))
	return err
}

// changedFields returns "  NAME: OLD -> NEW" for each field that an audit entry has changed.
func changedFields(e *audit.Entry) string {
	// A creation has no value before, and a deletion has no value after. The map for a missing
	// value stays nil.
	var before, after map[string]json.RawMessage
	beforeErr := json.Unmarshal(e.Before, &before)
	afterErr := json.Unmarshal(e.After, &after)
	if beforeErr != nil && afterErr != nil {
		return ""
	}

	var text string
	for _, name := range slices.Sorted(maps.Keys(merged(before, after))) {
		if !bytes.Equal(before[name], after[name]) {
			text += fmt.Sprintf("  %s: %s -> %s", name, short(before[name]), short(after[name]))
		}
	}
	return text
}

// merged returns a new map with the entries of both a and b. If both have a key, a wins.
func merged(a, b map[string]json.RawMessage) map[string]json.RawMessage {
	all := maps.Clone(b)
	if all == nil {
		all = map[string]json.RawMessage{}
	}
	maps.Copy(all, a)
	return all
}

// short cuts a long JSON value off for a line of output. It returns "-" for a missing value.
func short(v json.RawMessage) string {
	const maxRunes = 100
	if len(v) == 0 {
		return "-"
	}
	if text := []rune(string(v)); len(text) > maxRunes {
		return string(text[:maxRunes]) + "..."
	}
	return string(v)
}
