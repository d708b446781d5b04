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

// selectPeople adds the ids of the sender and of the subject to a query.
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
	if q.Subject == "" || people.subjects[q.Subject] && !strings.Contains(q.Subject, "@") && !isID(q.Subject) {
		return nil // it names a bucket or the like
	}
	var err error
	q.About, err = people.find(ctx, q.Subject)
	if errors.Is(err, fault.Invalid) {
		return err
	}
	return nil // a stopped store has a log too
}

// named returns an entry with names in place of ids. An entry about a deleted account or user has
// their address.
func named(e audit.Entry, names admin.Names) *audit.Entry {
	var was struct{ ID, Email string }
	if names[e.Subject].ID == "" && json.Unmarshal(e.Before, &was) == nil && was.ID == e.Subject {
		e.Subject = cmp.Or(was.Email, e.Subject)
	}
	e.User, e.Subject = names.Of(e.User), names.Of(e.Subject)
	var keys []string // the list of a user's keys is too long to show which of them has changed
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

// printEntry prints an entry in one line, with the fields that the change has changed.
func printEntry(w io.Writer, e *audit.Entry) error {
	by := e.Address
	if e.User != "" {
		by = e.User + " " + by
	}
	line := fmt.Sprintf("%s  %-7s  %s %s  by %s", e.Time.Format(time.RFC3339), e.State, e.Action, e.Subject, by)
	var before, after map[string]json.RawMessage
	var repair struct{ Files []string }
	if e.Via == audit.ViaRepair && json.Unmarshal(e.After, &repair) == nil {
		line += "  in " + strings.Join(repair.Files, ", ")
	} else if json.Unmarshal(e.Before, &before) == nil || json.Unmarshal(e.After, &after) == nil {
		_ = json.Unmarshal(e.After, &after) // nil after a deletion
		for _, name := range slices.Sorted(maps.Keys(merged(before, after))) {
			if was, is := before[name], after[name]; !bytes.Equal(was, is) && e.State == audit.Done {
				line += fmt.Sprintf("  %s: %s -> %s", name, short(was), short(is))
			}
		}
	}
	if e.Error != "" {
		line += "  " + e.Error
	}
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

func merged(a, b map[string]json.RawMessage) map[string]json.RawMessage {
	all := maps.Clone(b)
	if all == nil {
		all = map[string]json.RawMessage{}
	}
	maps.Copy(all, a)
	return all
}

// short returns the beginning of a JSON value.
func short(v json.RawMessage) string {
	const most = 100
	if len(v) == 0 {
		return "-"
	}
	if text := []rune(string(v)); len(text) > most {
		return string(text[:most]) + "..."
	}
	return string(v)
}
