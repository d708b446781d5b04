package harness

import (
	"encoding/json"
	"fmt"
	"regexp"
	"time"

	"ostor/internal/testkit/must"
)

// Served is what `ostor serve --json` prints when it is ready.
type Served struct {
	Endpoint, Console string
	Keys              // the keys of the first user
}

// Served waits until `ostor serve --json` is ready, and returns what it has printed. The test fails
// after the timeout.
func (p *Process) Served(t T, timeout time.Duration) Served {
	t.Helper()
	s, err := p.WaitServed(timeout)
	must.Succeed(t, err)
	return s
}

// WaitServed waits until `ostor serve --json` is ready.
func (p *Process) WaitServed(timeout time.Duration) (s Served, err error) {
	match, err := p.WaitLine(AnyLine, timeout)
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal([]byte(match[0]), &s); err != nil {
		return s, fmt.Errorf("%s printed %q: %w", p, match[0], err)
	}
	return s, nil
}

// Volume is what `ostor init --json` prints.
type Volume struct {
	ID                         string `json:"volume"`
	NameServers, ObjectServers []string
}

// VolumeIn reads the output of `ostor init --json`.
func VolumeIn(t T, output string) (v Volume) {
	t.Helper()
	if err := json.Unmarshal([]byte(output), &v); err != nil {
		t.Fatalf("ostor init printed %q: %v", output, err)
	}
	return v
}

// User is a user that a command has just created.
type User struct {
	ID string // set only if the command ran with --json
	Keys
}

// UserIn returns the user in the output of a command that has created one, or fails the test. See
// [ParseUser].
func UserIn(t T, output string) User {
	t.Helper()
	u, err := ParseUser(output)
	must.Succeed(t, err)
	return u
}

// printedKeys finds the access key and the secret key in the text that `ostor-s3-admin create-user`
// or `ostor account create` prints.
var printedKeys = regexp.MustCompile(
	`(?s)(?:S3AccessKeyId:|access key  +)(\S+)\s.*?(?:S3SecretAccessKey:|secret key  +)(\S+)`)

// ParseUser reads the output of `ostor-s3-admin create-user`, with or without --json, or the text
// of `ostor account create`.
func ParseUser(output string) (User, error) {
	if m := printedKeys.FindStringSubmatch(output); m != nil {
		return User{AccessKey: m[1], SecretKey: m[2]}, nil
	}

	// The output does not match printedKeys, so it must be JSON.
	var made struct {
		UserID        string
		AWSAccessKeys []struct{ AWSAccessKeyID, AWSSecretAccessKey string }
	}
	if json.Unmarshal([]byte(output), &made) != nil || len(made.AWSAccessKeys) != 1 {
		return User{}, fmt.Errorf("create-user printed %q, want a user with one key", output)
	}
	key := made.AWSAccessKeys[0]
	return User{made.UserID, Keys{AccessKey: key.AWSAccessKeyID, SecretKey: key.AWSSecretAccessKey}}, nil
}
