//go:build linux

package guide

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// original has the commands from the original product's setup manual, word for word. Its steps 1
// and 8 plan the network and the DNS, and have no commands. Hosts 1 to 3 run the services. Host 4
// joins in the last step, and is the client afterwards.
var original = []struct {
	step     int
	hosts    []int
	commands []string
}{
	{2, []int{1, 2, 3, 4}, []string{"shaman join"}},
	{3, []int{1, 2, 3, 4}, []string{"yum install vstorage-ostor"}},
	{4, []int{1}, []string{"ostor-ctl create -r /var/lib/ostor/configuration -n <IP_addr>"}},
	{5, []int{1}, []string{
		"systemctl start ostor-cfgd.service",
		"systemctl enable ostor-cfgd.service",
	}},
	{6, []int{2, 3}, []string{
		"ostor-ctl join -n <remote_IP_addr> -a <local_IP_addr>",
		"systemctl start ostor-cfgd.service",
		"systemctl enable ostor-cfgd.service",
	}},
	{7, []int{1}, []string{"ostor-ctl init-storage -n <IP_addr> -s <cluster_mount_point>"}},
	{9, []int{1, 2, 3}, []string{
		"ostor-ctl add-host -r /var/lib/ostor/configuration --hostname <name> --roles OBJ",
	}},
	{10, []int{1}, []string{
		"ostor-ctl add-vol --type OBJ -s <cluster_mount_point> --os-count <OS_num> \\\n" +
			`--ns-count <NS_num> --vstorage-attr "failure-domain=host,tier=0,replicas=3"`,
	}},
	{11, []int{1}, []string{
		"ostor-ctl add-s3gw -a -V 0100000000000001",
		"ostor-ctl add-s3gw -a -V 0100000000000001",
		"ostor-ctl add-s3gw -a -V 0100000000000001",
		"ostor-ctl add-s3gw -a -V 0100000000000001",
	}},
	{12, []int{1, 2, 3}, []string{
		"systemctl start ostor-agentd.service",
		"systemctl enable ostor-agentd.service",
	}},
	{13, []int{1}, []string{"ostor-ctl agent-status"}},
	{14, []int{1}, []string{
		"yum install nginx",
		"ostor-configure-nginx create -D s3.mydomain.com -p 80",
		"ostor-configure-nginx create -D s3.mydomain.com -p 443 **ssl **ssl-cert file.cert **ssl-key file.key",
	}},
	{15, []int{1}, []string{
		"systemctl start nginx.service",
		"systemctl enable nginx.service",
	}},
	{16, []int{4}, []string{
		"ostor-ctl add-host -n <IP_addr>",
		"systemctl start ostor-agentd.service",
		"systemctl enable ostor-agentd.service",
	}},
}

// replacements lists all differences between the commands of the original product's manual and what
// the test types. In the new texts, $address is the address of the host, $name is its name, and
// $port is a port that no other gateway has.
var replacements = []struct{ old, new, reason string }{
	{"shaman join", "true", "the agents of ostor find out which hosts live"},
	{"yum install vstorage-ostor", "true", "the test has built the programs"},
	{"yum install nginx", "nginx -v", "nginx comes from a package of Debian"},
	{" **ssl", " --ssl", "its text lost the hyphens of all three flags"},
	{"-a -V", "-a $address:$port -V", "its text lost the addresses"},
	{"<IP_addr>", "10.0.0.1", "the original lets the reader fill this in, and all below"},
	{"<remote_IP_addr>", "10.0.0.1", "the host of step 4"},
	{"<local_IP_addr>", "$address", "the host of the command"},
	{"<cluster_mount_point>", "/mnt/cluster", "where the hosts mount the file system"},
	{"<name>", "$name", "the host of the command"},
	{"<OS_num>", "6", "few services start fast. The original advises 10 for each host"},
	{"<NS_num>", "3", "likewise"},
}

// TestOriginal types the commands from the setup manual of the original product, whose commands
// ostor accepts. Then aws-cli and boto3 use the store through nginx, with HTTPS.
func TestOriginal(t *testing.T) {
	slow(t)
	if !has(t, "nginx", "nginx") {
		t.Skip("needs nginx")
	}
	t.Parallel()
	begin := time.Now()
	s := newSiteWithCopies(t, 4)
	var pairs []string
	for _, r := range replacements {
		pairs = append(pairs, r.old, r.new)
	}
	replace := strings.NewReplacer(pairs...)
	s.Hosts[0].Run(fmt.Sprintf(certificate, "s3.mydomain.com", "file"))
	// Run each command on each host of its step. The shell variables give the command the host's
	// address and name, and a port that no other command has.
	port := 9000
	for _, o := range original {
		for _, n := range o.hosts {
			for _, command := range o.commands {
				port++
				out := s.Hosts[n-1].Run(fmt.Sprintf("cd /var/lib/ostor; address=10.0.0.%d; name=host%[1]d; port=%d\n%s",
					n, port, replace.Replace(command)))
				t.Logf("step %d, host%d# %s\n%s", o.step, n, command, out)
			}
		}

		// Step 12 starts the agents.
		if o.step == 12 {
			const services = 13 // nine servers and four gateways
			s.Hosts[0].AwaitActive(services)
		}
	}
	t.Logf("the store is deployed after %.0f s", time.Since(begin).Seconds())
	s.useClients()
	t.Logf("all is done after %.0f s", time.Since(begin).Seconds())
}

// certificate is a script that makes a certificate for a domain and its subdomains. Its format
// arguments are the domain and the base name of the files.
const certificate = `cd /var/lib/ostor
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=%[1]s \
	-addext subjectAltName=DNS:%[1]s,DNS:*.%[1]s -keyout %[2]s.key -out %[2]s.cert 2>&1`

// useClients stores, lists and reads objects with the aws-cli and the boto3 of Debian, on the
// fourth host.
func (s *site) useClients() {
	s.t.Helper()
	server := s.Hosts[0]
	client := s.Hosts[3]
	server.Run(fmt.Sprintf(certificate, "s3.example.com", "wildcard") + `
		ostor-configure-nginx create -D s3.example.com -p 443 --ssl --ssl-cert wildcard.cert --ssl-key wildcard.key
		nginx -s reload`)

	// The original product needs this command before quotas can be set, so ostor must accept it.
	server.Run("ostor-ctl add-acc -V 0100000000000001 -s /mnt/cluster")
	user := server.Run("ostor-s3-admin create-user -e user@example.com -V 0100000000000001")
	keys := harness.UserIn(s.t, user)

	// Give the client a profile for each addressing style, the server's certificate, and an
	// /etc/hosts of its own.
	config := ""
	for _, style := range []string{"path", "virtual"} {
		config += fmt.Sprintf("[profile %s]\nregion = us-east-1\naws_access_key_id = %s\naws_secret_access_key = %s\n"+
			"s3 =\n  addressing_style = %[1]s\n", style, keys.AccessKey, keys.SecretKey)
	}
	must.Succeed(s.t, os.WriteFile(s.path("aws"), []byte(config), 0o600))
	must.Succeed(s.t, os.WriteFile(s.path("ca"), []byte(server.Run("cat /var/lib/ostor/wildcard.cert")), 0o600))
	must.Succeed(s.t, os.WriteFile(s.path("hosts"), nil, 0o600))
	client.Run("mount --bind " + s.path("hosts") + " /etc/hosts")
	for _, c := range []struct{ style, name string }{
		{"path", "s3.example.com"},
		{"virtual", "objects-virtual.s3.example.com"},
	} {
		// Let the client resolve only this one host name. That also proves which addressing style
		// the client uses.
		must.Succeed(s.t, os.WriteFile(s.path("hosts"), []byte("10.0.0.1 "+c.name+"\n"), 0o600))
		out := client.Run(fmt.Sprintf("export AWS_CONFIG_FILE=%s AWS_CA_BUNDLE=%s style=%s\n%s",
			s.path("aws"), s.path("ca"), c.style, clients))
		want := "['aws-cli', 'boto3'] from aws-cli from boto3\naws-cli\nboto3\nfrom aws-cli\nfrom boto3\n"
		if out != want {
			s.t.Errorf("%s style: got\n%swant\n%s", c.style, out, want)
		}
	}
}

// clients is a script that creates a bucket and an object with aws-cli, and another object with
// boto3. Then each of the two clients reads both objects.
const clients = `
cd /var/lib/ostor
aws() { /usr/bin/aws --profile $style --endpoint-url https://s3.example.com s3 "$@"; }
aws mb s3://objects-$style >&2
echo from aws-cli | aws cp - s3://objects-$style/aws-cli
/usr/bin/python3 - $style <<'END'
import boto3, sys
style = sys.argv[1]
bucket = "objects-" + style
s3 = boto3.Session(profile_name=style).client("s3", endpoint_url="https://s3.example.com")
s3.put_object(Bucket=bucket, Key="boto3", Body=b"from boto3\n")
keys = [o["Key"] for o in s3.list_objects_v2(Bucket=bucket)["Contents"]]
print(keys, *[s3.get_object(Bucket=bucket, Key=k)["Body"].read().decode().strip() for k in keys])
END
aws ls s3://objects-$style | awk '{print $4}'
aws cp --quiet --recursive s3://objects-$style $style
cat $style/aws-cli $style/boto3
`
