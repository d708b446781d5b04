package s3admin

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/iam/entity"
	"ostor/internal/testkit/must"
)

// succeeds runs a command of ostor, checks that it succeeds, and returns its output. line is split
// at spaces, and args are added as they are.
func (s *server) succeeds(t *testing.T, line string, args ...string) string {
	t.Helper()
	out := s.ostor(line, append(args, "--mount", s.dir, "--run-dir", s.runDir)...)
	if strings.Contains(out, "Error: ") {
		t.Errorf("%s %q: %s", line, args, out)
	}
	return out
}

// printed runs a command of ostor with --json, and returns its decoded output.
func printed[T any](t *testing.T, s *server, line string, args ...string) (value T) {
	t.Helper()
	must.Succeed(t, json.Unmarshal([]byte(s.succeeds(t, line+" --json", args...)), &value))
	return value
}

// TestPrintedLimits passes each value that the verbs quota and limits print back to its flag, and
// checks that the limits are the same afterwards.
func TestPrintedLimits(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.store(t, "box")
	for _, line := range []string{
		"account quota admin@ostor.local", "account quota admin@ostor.local --size 1.5TB --objects 1,000",
		"account quota admin@ostor.local --size 1234567B", "bucket quota box --size 3GiB", "bucket limits box",
		"bucket limits box --get 1000 --put 0.5 --list 2,500/s --download 50MB/s --upload 100KiB",
		"account limits --default --requests 7ops/s --download 1500.00kbs/s",
	} {
		text := s.succeeds(t, line)
		// The first three words name the limits, as in "bucket quota box".
		command := strings.Join(strings.Fields(line)[:3], " ")
		before := s.succeeds(t, command+" --json")
		// Reset the limits, and set each one again from its printed line, which has the flag's name
		// and the value.
		s.succeeds(t, command+" --reset")
		for row := range strings.Lines(text) {
			flag, value, _ := strings.Cut(row, " ")
			s.succeeds(t, command, "--"+flag, strings.TrimSpace(value))
		}
		if after := s.succeeds(t, command+" --json"); after != before {
			t.Errorf("%s: %s became %s", line, before, after)
		}
	}

	// The words for no limit and for the default are accepted by --size and by --quota.
	s.succeeds(t, "bucket quota --default --size 5GB")
	for word, want := range map[string]string{
		"none": "no limit", "No limit": "no limit", "unlimited": "no limit", "0 B": "no limit", "default": "5 GB",
	} {
		s.succeeds(t, "bucket quota box --size 1GB")
		if out := s.succeeds(t, "bucket quota box --size", word); !strings.HasPrefix(out, "size     "+want+"\n") {
			t.Errorf("--size %s: %s", word, out)
		}
	}
	for word, want := range map[string]string{"none": "none", "default": "size 5 GB"} {
		out := s.succeeds(t, "bucket create "+word+" --quota "+word)
		if !regexp.MustCompile(`quota +` + want + `\n`).MatchString(out) {
			t.Errorf("--quota %s: %s", word, out)
		}
	}
}

// TestAdviceIsAccepted checks that each value which an error message recommends is accepted. The
// advice is the part of the message after the word "write".
func TestAdviceIsAccepted(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	// examples matches the values in the advice: dates, numbers with or without a unit, and the
	// word "none".
	examples := regexp.MustCompile(`\d{4}-\d\d-\d\d[\dTZ:+]*|\d[\d.]*[A-Za-z]*|none`)
	for command, mistakes := range map[string][]string{
		"account quota admin@ostor.local --size":      {"much", "100", "-1GB", "0.1B", "1,5GB", "9EB"},
		"account quota admin@ostor.local --objects":   {"many", "1,5"},
		"account limits admin@ostor.local --get":      {"fast", "-1", "0,500"},
		"account limits admin@ostor.local --download": {"fast", "100/s", "8Mbit"},
		"account usage admin@ostor.local --from":      {"yesterday", "7"},
	} {
		for _, mistake := range mistakes {
			_, advice, _ := strings.Cut(s.ostor(command+"="+mistake), "write ")
			values := examples.FindAllString(advice, -1)
			// The advice must have an example. It must not suggest "a number of bytes", as
			// parse.Size does, because the flags for sizes refuse a number without a unit.
			if len(values) == 0 || strings.Contains(advice, "number of bytes") {
				t.Errorf("%s %s: the advice is %q", command, mistake, advice)
			}
			for _, value := range values {
				s.succeeds(t, command, value)
			}
		}
	}
}

// TestPrintedNames checks that commands accept each form in which ostor prints the name of an
// account, user, role or bucket.
func TestPrintedNames(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.succeeds(t, "bucket create logs --account admin@ostor.local")
	s.succeeds(t, "user create app --account Admin@ostor.local --read arn:aws:s3:::logs/2026/*")

	// A user and a role of one account share the name "web". Each form must find the right one.
	shop := printed[admin.Who](t, s, "account create shop@example.com").ID
	user := printed[admin.Who](t, s, "user create web --account "+shop).ID
	role := s.addEntity(t, shop, entity.Details{Kind: entity.Role, Name: "web", Path: "/ci/"}).String()
	iam := "arn:aws:iam::" + shop
	for id, names := range map[string][]string{
		shop: {shop, "shop@example.com", iam + ":root"},
		user: {user, "web@" + shop, iam + ":user/web", iam + ":user/" + user, iam + ":role/" + user,
			"shop@example.com/web (id " + user + ")"},
		role: {role, "web@roles." + shop, iam + ":role/ci/web", "arn:aws:sts::" + shop + ":assumed-role/web/job"},
	} {
		noun := "user"
		if id == shop {
			noun = "account"
		}
		for _, name := range names {
			if got := printed[admin.Who](t, s, noun+" show", name); got.ID != id {
				t.Errorf("%s names %+v, want the id %s", name, got, id)
			}
		}
	}
	if got := printed[admin.Who](t, s, "user show", "app in admin@ostor.local"); got.User != "app" {
		t.Errorf("the name in the console finds %+v", got)
	}

	// An ARN must not find a user of another account, nor an access key that looks like that ARN.
	s.succeeds(t, "key create app --access-key "+iam+":user/gone")
	app := printed[admin.Who](t, s, "user show app").ID
	for _, name := range []string{iam + ":user/app", iam + ":user/" + app, iam + ":user/gone"} {
		if out := s.ostor("user show " + name); !strings.HasPrefix(out, "Error: no account or user") {
			t.Errorf("%s: %s", name, out)
		}
	}

	// A bucket can be named by its s3:// URL, its ARN or its id.
	logs := printed[admin.Bucket](t, s, "bucket show logs")
	for _, name := range []string{"s3://logs", "s3://logs/", "logs/", "arn:aws:s3:::logs", logs.ID} {
		if got := printed[admin.Bucket](t, s, "bucket show", name); got.ID != logs.ID {
			t.Errorf("%s names %+v", name, got)
		}
		s.succeeds(t, "bucket usage", name)
	}
	if out := s.ostor("bucket delete arn:aws:s3:::logs/*"); !strings.HasPrefix(out, "Error: there is no bucket") {
		t.Errorf("the objects of a bucket stand for the bucket: %s", out)
	}
}

// TestPrintedTimes checks that --from accepts each form in which the commands and the console print
// a time.
func TestPrintedTimes(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	at := time.Now().UTC().Add(-48 * time.Hour).Truncate(24 * time.Hour)
	texts := []string{timeText(&at), at.Format("2006-01-02T15:04Z"), at.Format(timeForm), at.Format("2 Jan 2006"),
		at.Format("2 Jan 2006, 15:04 UTC"), at.Format("2 January 2006"), at.Local().Format(time.Stamp),
		at.Local().Format(time.DateTime), at.Local().Format(time.DateTime + ".000 MST")}
	for _, text := range texts {
		// --to lies before --from, so the command fails, and its error shows how --from was read.
		out := s.ostor("account usage admin@ostor.local --to 2000-01-01", "--from", text, "--mount", s.dir,
			"--run-dir", s.runDir)
		if !strings.Contains(out, "from is "+at.Format(time.RFC3339)) {
			t.Errorf("%s: %s", text, out)
		}
	}
	s.succeeds(t, "account usage admin@ostor.local --to now --from", "3 hours ago")
}
