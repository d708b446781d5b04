//go:build linux

package guide

import (
	"fmt"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/transcript"
)

const publicPolicy = `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",` +
	`"Resource":"arn:aws:s3:::invoices/*"}]}`

// TestLeakedKey follows docs/leaked-key.md on the first of three hosts. A thief has used the leaked
// key through the gateways of the other two hosts.
func TestLeakedKey(t *testing.T) {
	t.Parallel()
	if !has(t, "aws", "awscli") {
		return
	}
	s := newSite(t, 3)
	s.Set("access-log", "/var/lib/ostor/access.log")
	s.Start(1, 1)
	first := s.Hosts[0]
	second := s.Hosts[1]
	third := s.Hosts[2]
	leaked := s.CreateUser("shop@example.com").Keys
	first.Run("ostor bucket create invoices --account shop@example.com")

	// The owner stores an invoice. The thief reads it, makes a second key, and makes the bucket
	// public with that key.
	first.Client().As(leaked).Put("/invoices/2026.pdf", "paid")
	second.Client().As(leaked).Get("/invoices/2026.pdf")
	var made harness.Keys
	out := second.Run(awsOf(second, leaked) + " iam create-access-key --output text " +
		"--query 'AccessKey.[AccessKeyId,SecretAccessKey]'")
	if _, err := fmt.Sscan(out, &made.AccessKey, &made.SecretKey); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	third.Client().As(made).Want(204, harness.Request{Method: "PUT", URL: "/invoices?policy", Body: publicPolicy})

	// The operator follows the manual, with the real keys in place of the manual's examples. The
	// thief's second key must not be able to enable the leaked one again.
	s.reader.Fill("dfba449974ed67d22EM1", leaked.AccessKey).Fill("dfba449974ed67d2Q7ZK", made.AccessKey)
	s.do(steps(t, "leaked-key.md", "Stop the key")...)
	s.awaitStatus(leaked, 403)
	if out, err := third.Try(awsOf(third, made) + " iam update-access-key --status Active --access-key-id " +
		leaked.AccessKey + " 2>&1"); err == nil || !strings.Contains(out, "The operator has disabled") {
		t.Errorf("the thief enables the key: %v\n%s", err, out)
	}
	s.reader.Await(steps(t, "leaked-key.md", "See what it did")...)
	s.do(steps(t, "leaked-key.md", "Find what it has left behind")...)
	s.awaitStatus(made, 403)

	// The manual's last section uses the AWS CLI, so point that at the cluster.
	s.do(transcript.Step{Prompt: "$",
		Command: `aws() { command aws --region us-east-1 --endpoint-url ` + first.Endpoint() + ` "$@"; }`})
	fresh := harness.UserIn(t, s.do(steps(t, "leaked-key.md", "Give a new key")...)).Keys
	s.awaitStatus(fresh, 200)
	s.awaitStatus(leaked, 403)
	s.checkSharedObject(fresh)
	s.checkObjectOfRole(fresh)
}

// checkSharedObject uses the access key k to store a public object through the third host. `ostor
// key leftovers` on the first host must list the object, and print a command that makes it private
// again.
func (s *site) checkSharedObject(k harness.Keys) {
	s.t.Helper()
	s.Hosts[2].Client().As(k).Put("/invoices/-an%20offer", "", "X-Amz-Acl: public-read")
	list := "ostor key leftovers " + k.AccessKey + " --since 1h"
	var remove string
	rig.Wait.Until(s.t, "the shared object", func() bool {
		_, rest, found := strings.Cut(s.Hosts[0].Run(list), "remove:  aws s3api put-object-acl")
		remove, _, _ = strings.Cut(rest, "\n")
		return found
	})
	s.Hosts[0].Run(awsOf(s.Hosts[0], k) + " s3api put-object-acl" + remove)
	if out := s.Hosts[0].Run(list); strings.Contains(out, "offer") {
		s.t.Errorf("the object is private again, but:\n%s", out)
	}
}

// checkObjectOfRole uses the access key k to create a role for another account, which then stores a
// public object through that role. `ostor key leftovers` must list the object for k, although none
// of that account's requests names k.
func (s *site) checkObjectOfRole(k harness.Keys) {
	s.t.Helper()
	h := s.Hosts[1]
	thief := s.CreateUser("thief@example.com").Keys
	const idDigits = 16 // A generated access key begins with the id of its user.
	role := h.Run(awsOf(h, k) + ` iam create-role --role-name door --output text --query Role.Arn ` +
		`--assume-role-policy-document '{"Statement":{"Effect":"Allow","Action":"sts:AssumeRole",` +
		`"Principal":{"AWS":"arn:aws:iam::` + thief.AccessKey[:idDigits] + `:root"}}}'`)
	h.Run(awsOf(h, k) + " iam attach-role-policy --role-name door " +
		"--policy-arn arn:aws:iam::aws:policy/AmazonS3FullAccess")

	// The other account assumes the role, and stores the object with the temporary keys.
	out := h.Run(awsOf(h, thief) + " sts assume-role --role-session-name work --output text --query " +
		"'Credentials.[AccessKeyId,SecretAccessKey,SessionToken]' --role-arn " + strings.TrimSpace(role))
	var session harness.Keys
	var token string
	if _, err := fmt.Sscan(out, &session.AccessKey, &session.SecretKey, &token); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
	h.Run("AWS_SESSION_TOKEN=" + token + " " + awsOf(h, session) +
		" s3api put-object --bucket invoices --key through-the-door --acl public-read")
	rig.Wait.Until(s.t, "the role's object", func() bool {
		return strings.Contains(s.Hosts[0].Run("ostor key leftovers "+k.AccessKey+" --since 1h"), "through-the-door")
	})
}

// awsOf returns the start of an AWS CLI command that uses the gateway of h with the keys k.
func awsOf(h *rig.Host, k harness.Keys) string {
	return fmt.Sprintf("AWS_EC2_METADATA_DISABLED=true AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s aws "+
		"--region us-east-1 --endpoint-url %s", k.AccessKey, k.SecretKey, h.Endpoint())
}

// awaitStatus waits until a GET that is signed with the keys k gets the given HTTP status from each
// gateway.
func (s *site) awaitStatus(k harness.Keys, status int) {
	s.t.Helper()
	for _, h := range s.Hosts {
		rig.Wait.For(s.t, fmt.Sprint("status ", status, " from ", h.Name), func() error {
			_, err := h.Client().As(k).Try(status, harness.Request{Method: "GET", URL: "/invoices/2026.pdf"})
			return err
		})
	}
}
