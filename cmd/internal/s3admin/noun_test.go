package s3admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/internal/fault"
)

// ostor runs a command line of ostor on the server, and returns its output. If the command fails,
// the output ends with "Error: " and the error. where has the flags that name the store, and is
// empty for its directory. The standard input has a secret key, for commands that import one.
func (s *server) ostor(line string, where ...string) string {
	if where == nil {
		where = []string{"--mount", s.dir, "--run-dir", s.runDir}
	}
	adminCmd := rootCommand(open)
	adminCmd.Use = "admin"
	root := &cobra.Command{Use: "ostor", SilenceErrors: true, SilenceUsage: true}
	root.AddCommand(append(Nouns(), adminCmd)...)
	var out bytes.Buffer
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetIn(strings.NewReader("the-old-secret\n"))
	root.SetArgs(append(strings.Fields(line), where...))
	if err := root.Execute(); err != nil {
		out.WriteString("Error: " + err.Error())
	}
	return out.String()
}

// TestNouns runs nounSteps twice, each time on a new store: through the store's directory, and
// through an endpoint.
func TestNouns(t *testing.T) {
	for name, where := range map[string][]string{"mount": nil, "endpoint": {"--aws-profile", "shop"}} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t)
			s.useProfile(t)
			s.store(t, "full", "more")
			// Each step has a command line and a pattern for its output. The command must fail
			// exactly if the pattern begins with "Error: ".
			for _, step := range nounSteps {
				out := s.ostor(step[0], where...)
				matches := regexp.MustCompile("(?s)" + step[1]).MatchString(out)
				hasFailed := strings.Contains(out, "Error: ")
				if !matches || hasFailed != strings.HasPrefix(step[1], "Error: ") {
					t.Errorf("%s: want %s, got\n%s", step[0], step[1], out)
				}
			}

			// Secret keys are shown only with --secrets, and only through the store's directory.
			out := s.ostor("key show old-key --secrets", where...)
			if strings.Contains(out, "the-old-secret") != (where == nil) ||
				strings.Contains(out, "sends no secret keys") != (where != nil) {
				t.Errorf("with --secrets:\n%s", out)
			}
			out = s.ostor("key list --json", where...)
			if !json.Valid([]byte(out)) || strings.Contains(out, "secret") {
				t.Errorf("without --secrets:\n%s", out)
			}
		})
	}
}

// nounSteps are the commands that TestNouns runs in order, each with a regular expression for its
// output. A command must fail exactly if its expression begins with "Error: ".
var nounSteps = [][2]string{
	{"account create a@example.com --quota 100", `Error: --quota 100 has no unit`},
	{"account create a@example.com --quota 100MB", `access key  \w{20}\nsecret key  \w{40}\n$`},
	{"account create z@example.com --json", `"account":"z@example.com","accessKey":"\w+","secretKey":"\w+"`},
	{"admin change-bucket-owner -b s3://full/ --who z@example.com", `bucket full\. New owner [0-9a-f]{16}\n`},
	{"admin change-bucket-owner -b more -e z@example.com", `bucket more`},
	{"account list", `^ACCOUNT +SIZE +QUOTA +OBJECTS +BUCKETS +STATE\nz@example.com +10 B +none +2 +2 +enabled\n` +
		`a@example.com +0 B +100 MB`},
	{"account list --sort name --json", `^\{"accounts":\[\{"account":"a@example.com"`},
	{"admin list-all-buckets", `^Total 2 buckets\nfull    [0-9a-f]{16}  \S+ +none +5  z@example.com\n`},
	{"account quota a@example.com --size 1GiB --objects 7", `^size +1 GiB\nobjects +7\n$`},
	{"account quota --default --size 1.5TB", `size +1.5 TB`},
	{"account quota a@example.com --reset", `^size +1.5 TB\nobjects +no limit\n$`},
	{"account limits a@example.com --download 100KB/s --get 0.5", `get +0.5/s.*download +100 kB/s`},
	{"account show a@example.com", `quota +size 1.5 TB\nlimits +get 0.5/s, download 100 kB/s\nARN .*\naccess key`},

	{"bucket create s3://photos --account a@example.com --quota 2GB --versioning", `versioning +enabled.*size 2 GB`},
	{"bucket create photos --account a@example.com", `Error: .*exists already`},
	{"bucket create other --account typo@example.com", `Error: no account or user`},
	{"bucket create mine", `account +admin@ostor.local`},
	{"bucket list --account a@example.com", `CREATED\nphotos +a@example.com +0 B +2 GB +0 +enabled [^\n]*\n$`},
	{"bucket limits s3://photos --upload 5MB", `upload +5 MB/s`},
	{"bucket show full", `stores +5 B in 1 object.*FULL_CONTROL for z@example.com`},

	{"user create web --account a@example.com --read s3://photos/public", `user +web\naccess key`},
	{"user create WEB --account a@example.com", `Error: .*exists already`},
	{"user show web", `account +a@example.com\nuser +web`},
	{"admin query-user-info -e web", `Error: .*write --who in place of -e`},
	{"admin query-user-info --who web", `user email=web@`},
	{"account disable web", `Error: "web" is a user in the account "a@example.com"`},
	{"user delete a@example.com", `Error: .*names an account`},
	{"user explain web ListObjectsV2 s3://photos/public/", `^allowed`},
	{"user explain web ListObjectsV2 s3://photos/private/", `^denied`},
	{"user explain z@example.com headobject s3://full/dir/a", `^allowed`},
	{"user explain a@example.com ListBuckets s3://", `^allowed`},
	{"admin explain --user web --action s3:UploadPart --resource s3://photos/public/a", `^denied`},
	{"user explain web Fly s3://photos", `Error: "Fly" is no action or operation`},

	{"key create web --access-key old-key --key-set app --expires 30d", `access key +old-key\nexpires`},
	{"key show old-key", `user +web\naccess key +old-key  active, key set app, expires [^\n]*\ncreated`},
	{"user explain old-key ListObjects s3://photos/public/", `^allowed`},
	{"key create web --access-key off-key --key-set off", `off-key`},
	{"admin disable-user --who off-key -n off", `^$`},
	{"user explain off-key GetObject s3://photos/public/a", `^denied.*KeyDisabled`},
	{"key list --user web", `off-key +a@example.com +web +off +disabled`},
	{"key delete web", `Error: nobody has the access key`},
	{"key delete off-key", `is deleted`},
	{"key show off-key", `Error: nobody has the access key "off-key" any more. It belonged to a@example.com/web. ` +
		`It was created at .* It was deleted at \d{4}-.* by `},
	{"key show no-such-key", `Error: nobody has the access key "no-such-key": see ostor key list`},
	{"key disable ASIA0000000000000000", `Error: .*a temporary key ends with the key that it stems from`},
	{"key leftovers no-such-key", `Error: .*the audit log does not know it`},
	{"key leftovers off-key --since 7d", `^Nothing was found.*Warning: No access log was searched`},
	{"key create web --access-key=-a/b? --key-set odd --expires never", `access key +-a/b\?\n$`},
	{"key create web --access-key leaked --key-set odd --expires 2100-01-02T03:04Z", `expires +2100-01-02 03:04 UTC`},
	{"key disable leaked", `^The key leaked is disabled.\n$`},
	{"key show leaked", `leaked  disabled, .*last used +never\nkind +application\nrights +all rights of its user\n` +
		`refused +because the operator has disabled it\n$`},
	{"key list --user web", `LAST USED\n.*leaked +a@example.com +web +odd +disabled +2100-01-02 03:04 UTC +never\n`},
	{"admin disable-user --who web -n odd", `^$`},
	{"key enable leaked", `is enabled.\nThe key does not work yet, because its key set odd is disabled.\n$`},
	{"admin enable-user --who web -n odd", `^$`},
	{"key replace leaked", `user +web\naccess key +\w{20}\nsecret key +\w{40}\n` +
		`expires +2100-01-02 03:04 UTC\nIf root-`},
	{"key replace leaked", `Error: .*It was deleted at`},
	{"admin delete-account --who web -n odd", ``},

	// A customer cannot choose a user name that hides another user, or that receives a change which
	// was meant for an account's e-mail address.
	{"user create web --account z@example.com", `user +web`},
	{"user delete web", `Error: "web" fits 2 users.*a@example.com/web \(id .*z@example.com/web \(id `},
	{"user create a@example.com --account z@example.com", `user +a@example.com`},
	{"account show a@example.com", `^account +a@example.com\nid`},
	{"user create typo@example.com --account z@example.com", `user +typo@example.com`},
	{"admin add-trust -e a@example.com --user typo@example.com", `Error: .*write "z@example.com/typo@example.com"`},
	{"admin change-bucket-owner -b full --who typo@example.com", `Error: no account has the address`},
	{"user delete typo@example.com", `Error: .*write "z@example.com/typo@example.com"`},
	{"key create typo@example.com", `Error: no account has the address`},
	{"user explain z@example.com/typo@example.com GetObject s3://full/dir/a", `^denied`},
	{"user disable web@z@example.com", `z@example.com/web is disabled`},
	{"user list --account z@example.com", `\nweb +z@example.com +user +1 +disabled\n$`},
	{"user enable Z@example.com/WEB", `z@example.com/web is enabled`},
	{"user delete z@example.com/web", `is deleted`},
	{"user show web", `account +a@example.com`},

	{"account disable a@example.com", `is disabled`},
	{"user show web", `state +account disabled.*old-key  disabled`},
	{"key create z@example.com", `access key`},
	{"key create z@example.com", `Error: user z@example.com has 2 access key`},
	{"account delete z@example.com", `Error: the account has 2 buckets \(10 B in 2 objects\) and 2 users`},
	{"bucket delete full", `Error: .*5 B in 1 object\. Add --force`},
	{"bucket delete s3://full/dir --force", `Error: `},
	{"bucket delete s3://full --force", `is deleted`},
	{"bucket delete mine", `is deleted`},
	{"bucket list", `CREATED\nmore [^\n]*\nphotos [^\n]*\n$`},
	{"bucket show", `Error: want the arguments \[DIR\] BUCKET`},
}

// TestDeleteOnlyEmpty checks that a DELETE with empty=true refuses a bucket with an object. That
// protects an object which arrives after ostor bucket delete has found the bucket empty.
func TestDeleteOnlyEmpty(t *testing.T) {
	s := startServer(t)
	s.useProfile(t)
	s.store(t, "full")
	const urlOfProfile = ""
	c, err := openEndpoint(t.Context(), urlOfProfile, "shop")
	if err != nil {
		t.Fatal(err)
	}
	_, err = call[struct{}](t.Context(), c, "DELETE", "/buckets/full?empty=true", nil)
	if !errors.Is(err, fault.Exists) {
		t.Errorf("got %v, want a conflict", err)
	}
	if b, err := call[admin.Bucket](t.Context(), c, "GET", "/buckets/full", nil); err != nil || b.Usage.Objects != 1 {
		t.Errorf("afterwards: %+v, %v", b, err)
	}
}

// TestAccountsReference runs the commands of docs/reference/accounts.md that have a prompt, and
// compares their output. Three dots stand for any text.
func TestAccountsReference(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/reference/accounts.md")
	if err != nil {
		t.Fatal(err)
	}
	s := startServer(t)
	// Each step has a command line after "$ ostor ", and the indented lines of its output.
	steps := regexp.MustCompile(`(?m)^    \$ ostor (.*)\n((?:    [^$].*\n)*)`).FindAllStringSubmatch(string(page), -1)
	if len(steps) < 10 {
		t.Fatalf("the page has only %d commands", len(steps))
	}
	for _, step := range steps {
		shown := regexp.MustCompile(`(?m)^    `).ReplaceAllString(step[2], "")
		// Turn the page's output into a pattern. Ids and keys differ from run to run, so any word
		// matches them. Three dots match any text.
		want := strings.ReplaceAll(variables.ReplaceAllString(regexp.QuoteMeta(shown), `\w+`), `\.\.\.`, ".*")
		if out := s.ostor(step[1]); !regexp.MustCompile("(?s)^" + want + "$").MatchString(out) {
			t.Errorf("ostor %s prints\n%s\nbut the page has\n%s", step[1], out, shown)
		}
	}
}
