package console

import (
	"fmt"
	"regexp"
	"strings"

	"ostor/gateway/account"
	"ostor/internal/iam/entity"
	"ostor/internal/text/escape"
)

// newKeyPage shows keys that were just made. It is the only page with a secret key.
type newKeyPage struct {
	Identity string
	Back     string // the URL of the page to go back to
	Keys     []entity.Key
	Endpoint endpoint

	region string
	path   string // the bucket and folder that the sample commands list; "" = all buckets
}

func (req *request) showNewKeys(section string, p *newKeyPage) error {
	p.Endpoint = req.endpoint()
	p.region = req.Region
	return req.show("newkey", section, "New access key", p)
}

// chosenKey returns the access key and the secret that the user has typed into the template
// "chosen-key". The gateway checks them, and generates what is empty. Spaces around the secret are
// dropped, as on the sign-in page.
func (req *request) chosenKey() entity.Key {
	return entity.Key{AccessKey: req.field("access-key"), Secret: req.field("secret-key")}
}

// clientSetup tells the user how to configure one client program for a key. The secret goes into a
// file, because on a command line it would stay in the shell's history.
type clientSetup struct{ Name, File, Settings, Command string }

const awsSettings = `[profile %s]
aws_access_key_id = %s
aws_secret_access_key = %s
region = %s
endpoint_url = %s
s3 =
  addressing_style = path
`

const rcloneSettings = `[%s]
type = s3
provider = Other
access_key_id = %s
secret_access_key = %s
region = %s
endpoint = %s
`

// Clients returns the instructions for using a key with aws-cli and with rclone.
func (p *newKeyPage) Clients(k entity.Key) []clientSetup {
	name := profileName(k.AccessKey)
	values := []any{name, k.AccessKey, k.Secret, p.region, p.Endpoint.URL}
	rclone := fmt.Sprintf(rcloneSettings, values...)
	if k.Policy.Text != "" {
		// rclone would otherwise try to create the bucket before an upload, which a restricted key
		// may not do.
		rclone += "no_check_bucket = true\n"
	}
	// The command of aws-cli repeats the endpoint, because versions before 2.13 ignore endpoint_url
	// in the file.
	return []clientSetup{
		{"aws-cli", "~/.aws/config", fmt.Sprintf(awsSettings, values...),
			shellLine("aws", "--profile", name, "--endpoint-url", p.Endpoint.URL, "s3", "ls", "s3://"+p.path)},
		{"rclone", "~/.config/rclone/rclone.conf", rclone, shellLine("rclone", "lsf", name+":"+p.path)},
	}
}

// profileName returns a profile name that differs for each key, because aws-cli refuses a file that
// has a profile twice. The last four characters are enough for a generated key, where they are
// random. A chosen key is used in full.
func profileName(accessKey string) string {
	if account.IsGenerated(accessKey) {
		return "ostor-" + strings.ToLower(accessKey[len(accessKey)-4:])
	}
	return "ostor-" + notInProfile.ReplaceAllString(accessKey, "_")
}

var notInProfile = regexp.MustCompile(`[^\w.-]`)

// shellLine returns a command for a POSIX shell.
func shellLine(words ...string) string {
	for i, w := range words {
		words[i] = escape.Word(w)
	}
	return strings.Join(words, " ")
}
