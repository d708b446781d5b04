package s3admin

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"ostor/internal/testkit/must"
)

// expect runs command lines, and checks their output. steps alternates between a command line and a
// regular expression. A command must fail exactly if its expression contains "Error: ". where has
// the flags that name the store, or is nil for its directory.
func (s *server) expect(t *testing.T, where []string, steps ...string) {
	t.Helper()
	for i := 0; i < len(steps); i += 2 {
		out := s.ostor(steps[i], where...)
		want := steps[i+1]
		matches := regexp.MustCompile("(?s)" + want).MatchString(out)
		hasFailed := strings.Contains(out, "Error: ")
		if !matches || hasFailed != strings.Contains(want, "Error: ") {
			t.Errorf("%s: want %s, got\n%s", steps[i], want, out)
		}
	}
}

// useNewAccount runs ostor account create with the given arguments, and puts the new keys into the
// profile "shop". It returns the flags that choose that profile.
func (s *server) useNewAccount(t *testing.T, arguments string) []string {
	t.Helper()
	out := s.ostor("account create " + arguments)
	keys := regexp.MustCompile(`access key +(\S+)\nsecret key +(\S+)`).FindStringSubmatch(out)
	if keys == nil {
		t.Fatal(out)
	}
	s.admin = aws.Credentials{AccessKeyID: keys[1], SecretAccessKey: keys[2]}
	s.writeProfile(t)
	return []string{"--aws-profile", "shop"}
}

// TestCommandsOfRoles checks which commands an administrator with the role read-only or customers
// may run.
func TestCommandsOfRoles(t *testing.T) {
	s := startServer(t)
	// The arguments of expect alternate between a command line and a pattern for its output.
	s.expect(t, nil, "account create shop@example.com", "", "bucket create invoices --account shop@example.com", "",
		"user create till --account shop@example.com --read invoices", "", "key create till --access-key till-key", "")

	// Both roles get the same results for these commands.
	reading := []string{
		"account list", "monitor@example.com .*enabled, role read-only", "account show shop@example.com", "buckets",
		"account usage shop@example.com", "", "user list", "till", "user show till", "till-key",
		"user explain till ListObjectsV2 s3://invoices", "^allowed", "key list", "till-key", "key show till-key", "till",
		"key leftovers till-key", "", "bucket list", "invoices", "bucket show invoices", "shop@example.com",
		"key create till", "Error: .*admin:CreateKey", "account role monitor@example.com customers", "Error: .*admin:",
	}
	monitor := s.useNewAccount(t, "monitor@example.com --role read-only")
	s.expect(t, monitor, reading...)
	s.expect(t, monitor, "bucket delete invoices --force", "Error: .*admin:DeleteBucket",
		"account limits shop@example.com --get 5", "Error: .*You also lack .*admin:SetLimits",
		"account purge shop@example.com --yes", "Error: .*admin:")

	support := s.useNewAccount(t, "support@example.com --role customers")
	s.expect(t, support, reading...)
	s.expect(t, support,
		"account create new@example.com --quota 1TB", "secret key", "account limits new@example.com --get 5", "5/s",
		"bucket create photos --account new@example.com --quota 1GB", "photos", "account disable new@example.com", "",
		"key disable till-key", "", "key enable till-key", "Error: .*admin:CreateKey", "key delete till-key", "",
		"bucket delete photos", "deleted", "user create mine --account shop@example.com", "Error: .*admin:",
		"bucket create mine", "Error: .*admin:ManageAdministrators", "account purge new@example.com --yes", "")

	// Change the roles of accounts, as the operator on the store's directory.
	s.expect(t, nil,
		"account role monitor@example.com read-only,customers", "has the role customers,read-only",
		"account role monitor@example.com none", "is no administrator",
		"account role monitor@example.com boss", "Error: .*write read-only or customers",
		"account role shop@example.com read-only", "Error: .*has buckets or users",
		"account create both@example.com --system --role customers", "Error: ")
}

// TestLockedOutOperator lets a system account lock itself out with a policy. It checks that the
// manual's remedy, rm-policy on a host of the store, works.
func TestLockedOutOperator(t *testing.T) {
	s := startServer(t)
	operator := s.useNewAccount(t, "ops@example.com --system")
	// The policy's only admin: action is misspelt, so it allows no management.
	file := filepath.Join(t.TempDir(), "policy.json")
	must.Succeed(t, os.WriteFile(file,
		[]byte(`{"Statement":{"Effect":"Allow","Action":["s3:*","admin:ListAcounts"],"Resource":"*"}}`), 0o600))
	// The arguments of s.expect are pairs of a command and a pattern for its output. The first call
	// runs as the operator, and the second on the store's host.
	s.expect(t, operator,
		"admin set-policy --who ops@example.com -f "+file,
		"admin:ListAcounts matches no action.*can no longer administer",
		"account list", "Error: .*no policy of user ops@example.com allows it")
	s.expect(t, nil,
		"user explain ops@example.com admin:ListAccounts *", "^denied: admin:ListAccounts is refused",
		"admin rm-policy --who ops@example.com", "",
		"user explain ops@example.com admin:ListAccounts *", "^allowed")
}
