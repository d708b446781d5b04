package s3admin

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/text/escape"
)

// Operators' scripts parse the text that this file prints, so do not change it. The JSON output
// uses the field names of the management API.

// hidden is printed in place of a secret key.
const hidden = "***"

// printf prints to the standard output. It escapes its arguments, because customers and endpoints
// choose many of them.
func (s *subcommand) printf(format string, args ...any) error {
	_, err := io.WriteString(s.OutOrStdout(), escape.Sprintf(format, args...))
	return err
}

// writeKeys prints the lines of key pairs.
func writeKeys(b *strings.Builder, keys []admin.Key) {
	for i, k := range keys {
		escape.Printf(b, "KeyPair[%d]:S3AccessKeyId:%s\nKeyPair[%d]:S3SecretAccessKey:%s\n",
			i, k.AccessKey, i, secretOf(&k))
	}
}

// secretOf returns the secret of a key, or *** if the endpoint did not send it.
func secretOf(k *admin.Key) string {
	if k.SecretKey == "" {
		return hidden
	}
	return k.SecretKey
}

// flagsOf returns the value of the line "Flags:" for a user.
func flagsOf(u *admin.User) string {
	if u.System {
		return "system"
	}
	return "none"
}

// writeCreated prints the result of create-user.
func writeCreated(w io.Writer, u *admin.User) error {
	var b strings.Builder
	escape.Printf(&b, "UserEmail:%s\nUserId:%s\n", u.Email, u.ID)
	writeKeys(&b, u.Keys)
	escape.Printf(&b, "Flags:%s\n", flagsOf(u))
	_, err := io.WriteString(w, b.String())
	return err
}

// writeKeySet prints a key set with its user and its keys.
func writeKeySet(w io.Writer, u *admin.User, a *admin.Account) error {
	var b strings.Builder
	escape.Printf(&b, "UserEmail:%s\nUserId:%s\nAccountName:%s\nFlags:%s\n", u.Email, u.ID, a.Name, flagsOf(u))
	writeKeys(&b, a.Keys)
	_, err := io.WriteString(w, b.String())
	return err
}

// writeKeySets prints the table of list-user-accounts.
func writeKeySets(w io.Writer, u *admin.User) error {
	var b strings.Builder
	const form = "%-24s  %-16s  %-24s  %-20s  %s\n"
	escape.Printf(&b, form, "NAME", "USER_ID", "EMAIL", "S3AccessKeyId", "S3SecretAccessKey")
	for _, a := range u.Accounts {
		if len(a.Keys) == 0 {
			escape.Printf(&b, form, a.Name, u.ID, u.Email, "-", "-")
		}
		for _, k := range a.Keys {
			escape.Printf(&b, form, a.Name, u.ID, u.Email, k.AccessKey, secretOf(&k))
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// writeUser prints the result of query-user-info.
func writeUser(w io.Writer, u *admin.User) error {
	var b strings.Builder
	escape.Printf(&b, "Query user: user id=%s, user email=%s\n", u.ID, u.Email)
	for i, k := range u.Keys {
		escape.Printf(&b, "Key pair[%d]: access key id=%s,\nsecret access key=%s\n", i, k.AccessKey, secretOf(&k))
		if k.Inactive {
			b.WriteString("inactive=true\n")
		}
		if k.Expires != nil {
			escape.Printf(&b, "expires=%s\n", k.Expires.Format(time.RFC3339))
		}
	}
	if u.Owner != "" {
		escape.Printf(&b, "owner=%s\n", u.Owner)
	}
	if len(u.Groups) > 0 {
		escape.Printf(&b, "groups=%s\n", strings.Join(u.Groups, ","))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// writeUsers prints rows of the table of query-users: id, access key, secret key and e-mail
// address. Further keys have rows with only the key columns. Unless secrets is true, it prints ***
// for the secret keys.
func writeUsers(w io.Writer, users []admin.User, secrets bool) error {
	width := 32 // the width of the column with the secret keys
	if secrets {
		width = 40
	}
	var b strings.Builder
	for _, u := range users {
		if len(u.Keys) == 0 {
			escape.Printf(&b, "%-16s  %20s  %*s  %s\n", u.ID, "-", width, "-", u.Email)
		}
		for i, k := range u.Keys {
			secret := hidden
			if secrets {
				secret = secretOf(&k)
			}
			if i == 0 {
				escape.Printf(&b, "%-16s  %20s  %*s  %s\n", u.ID, k.AccessKey, width, secret, u.Email)
			} else {
				escape.Printf(&b, "%-16s  %20s  %*s\n", "", k.AccessKey, width, secret)
			}
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// userXML is a user in the output of query-users -X.
type userXML struct {
	XMLName xml.Name `xml:"User"`
	ID      string   `xml:"Id"`
	Email   string
	Keys    struct {
		OwnerID string `xml:"OwnerId"`
		KeyPair []keyPairXML
	}
}

type keyPairXML struct {
	S3AccessKeyID     string `xml:"S3AccessKeyId"`
	S3SecretAccessKey string
}

const xmlHeader = `<?xml version="1.0" encoding="UTF-8"?>`

// writeUsersXML prints the document of query-users -X. The function in the parameter "each"
// supplies the users: it calls its argument once for each page.
func writeUsersXML(w io.Writer, secrets bool, each func(func([]admin.User) error) error) error {
	return writeXML(w, "QueryUsersResult", "Users", func(add func(any) error) error {
		return each(func(users []admin.User) error {
			for _, u := range users {
				x := userXML{ID: u.ID, Email: u.Email}
				x.Keys.OwnerID = u.OwnerID()
				for _, k := range u.Keys {
					pair := keyPairXML{k.AccessKey, hidden}
					if secrets {
						pair.S3SecretAccessKey = secretOf(&k)
					}
					x.Keys.KeyPair = append(x.Keys.KeyPair, pair)
				}
				if err := add(x); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// writeXML prints an XML document whose root element holds one list. It calls fill, which passes
// each item of the list to add.
func writeXML(w io.Writer, root, list string, fill func(add func(any) error) error) error {
	if _, err := fmt.Fprintf(w, "%s<%s><%s>", xmlHeader, root, list); err != nil {
		return err
	}
	if err := fill(func(v any) error {
		b, err := xml.Marshal(v)
		if err == nil {
			_, err = io.WriteString(w, withReferences(b))
		}
		return err
	}); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "</%s></%s>\n", list, root)
	return err
}

// withReferences replaces the control and invisible characters in an XML document with character
// references. A parser reads the same text, and a terminal cannot be manipulated.
func withReferences(doc []byte) string {
	var b strings.Builder
	for _, r := range string(doc) {
		if escape.Hidden(r) {
			fmt.Fprintf(&b, "&#x%X;", r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// bucketXML is a bucket in the output of list-all-buckets -X. Notary is always "off", because ostor
// does not certify objects.
type bucketXML struct {
	XMLName      xml.Name `xml:"Bucket"`
	Name         string
	Owner        string
	CreationDate string
	Versioning   string
	Notary       string
	TotalSize    string
}

// sizeOf returns the size of a bucket in bytes, or "-" while a name server cannot report it.
func sizeOf(b *admin.Bucket) string {
	if b.Usage == nil {
		return "-"
	}
	return strconv.FormatInt(b.Usage.TotalBytes, 10)
}

// timeForm is the format of a bucket's creation time in the output for scripts.
const timeForm = "2006-01-02T15:04:05.000Z"

// writeBucketsXML prints the document of list-all-buckets -X. The function in the parameter "each"
// supplies the buckets: it calls its argument once for each page.
func writeBucketsXML(w io.Writer, each func(func([]admin.Bucket) error) error) error {
	return writeXML(w, "ListBucketsResult", "Buckets", func(add func(any) error) error {
		return each(func(buckets []admin.Bucket) error {
			for _, b := range buckets {
				if err := add(bucketXML{Name: b.Name, Owner: b.Owner, CreationDate: b.Created.UTC().Format(timeForm),
					Versioning: b.Versioning, Notary: "off", TotalSize: sizeOf(&b)}); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// writeBuckets prints rows of list-all-buckets: name, owner, creation date, versioning, size, and
// the e-mail address of the owner.
func writeBuckets(w io.Writer, buckets []admin.Bucket, names admin.Names) error {
	width := 0
	for i := range buckets {
		width = max(width, len(buckets[i].Name))
	}
	var out strings.Builder
	for _, b := range buckets {
		escape.Printf(&out, "%-*s    %s  %s  %10s  %20s  %s\n", width, b.Name, b.Owner,
			b.Created.UTC().Format(timeForm), b.Versioning, sizeOf(&b), names.Of(b.Owner))
	}
	_, err := io.WriteString(w, out.String())
	return err
}

// writeBucketInfo prints the result of query-bucket-info.
func writeBucketInfo(w io.Writer, b *admin.Bucket) error {
	var out strings.Builder
	escape.Printf(&out, "%s  %s  %s  %s  %7s\n\n", b.Name, b.Owner, b.Created.UTC().Format(timeForm), b.Versioning,
		sizeOf(b))
	for _, g := range b.ACL {
		escape.Printf(&out, "ACL: %s: %s\n", g.Grantee, g.Permission)
	}
	_, err := io.WriteString(w, out.String())
	return err
}

// stateJSON is the --json output of a command that has changed the state of a user.
type stateJSON struct {
	UserID string `json:"UserId"`
	State  string
}

// changedKeyJSON is the --json output of a command that has changed an access key.
type changedKeyJSON struct {
	UserID string `json:"UserId"`
	admin.LegacyKey
	State string `json:",omitempty"`
}

// keySetJSON is the --json output for a key set, with its user.
type keySetJSON struct {
	UserEmail string
	UserID    string `json:"UserId"`
	admin.LegacyOwner
}

// jsonUser converts a user to the form of the older management API. It includes the secret keys
// only if secrets is true.
func jsonUser(u *admin.User, secrets bool) admin.LegacyUser {
	out := admin.LegacyUserOf(u)
	keys := admin.LegacyKeys(u.Keys)
	for i := range keys {
		if !secrets {
			keys[i].AWSSecretAccessKey = ""
		}
	}
	out.AWSAccessKeys = &keys
	return out
}

// writeJSON prints v as one line of JSON.
func writeJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// writeList prints a JSON object whose only field, name, is a list. It calls fill, which passes
// each item of the list to add.
func writeList(w io.Writer, name string, fill func(add func(any) error) error) error {
	if _, err := fmt.Fprintf(w, "{%q:[", name); err != nil {
		return err
	}
	separator := ""
	if err := fill(func(v any) error {
		b, err := json.Marshal(v)
		if err == nil {
			_, err = fmt.Fprintf(w, "%s%s", separator, b)
		}
		separator = ","
		return err
	}); err != nil {
		return err
	}
	_, err := io.WriteString(w, "]}\n")
	return err
}
