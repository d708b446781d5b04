//go:build linux

package packages

import (
	"os/exec"
	"strings"
	"testing"

	"ostor/integration/internal/transcript"
)

// TestMonitoringGuides follows the guides about the status, denied requests and slow requests.
func TestMonitoringGuides(t *testing.T) {
	begin(t)
	deb := built(t, debFile)
	if _, err := exec.LookPath("prometheus"); err != nil {
		t.Skip("needs Prometheus: contrib/install-packages-deps.sh installs it")
	}
	m := newMachine(t, deb, "/usr/bin/prometheus", "/usr/bin/promtool", "/lib/systemd/system/prometheus.service")
	// The status must not depend on the free space of the disk below the test.
	m.Run("mkdir /var/lib/ostor", "mount -t tmpfs -o size=4G,mode=755 disk /var/lib/ostor",
		"apt install ./"+debFile, "systemctl enable --now ostor")
	followMonitoring(m)

	// The other two guides need a bucket, the user web who may only read it, and an AWS CLI that
	// has the keys of web and of the administrator.
	r := m.reader()
	m.Run("ostor bucket create photos", "ostor user create web --read photos",
		"echo secret-of-web | ostor key create web --access-key web",
		"echo secret-of-admin | ostor key create admin@ostor.local --access-key admin")
	// printf repeats its format, and so writes two profiles: "default" with the keys of web, and
	// "admin".
	r.Type(onPC(`aws() { command aws --endpoint-url http://127.0.0.1:9000 "$@"; }
		mkdir .aws; echo beach >beach.jpg
		printf '[%s]\naws_access_key_id=%s\naws_secret_access_key=secret-of-%s\nregion=us-east-1\n' \
			default web web admin admin admin >.aws/credentials`))
	followDenied(m, r)
	followSlow(m, r)
}

// onPC returns a step that the manual does not show. It runs on the user's computer, and accepts
// any output.
func onPC(command string) transcript.Step {
	return transcript.Step{Prompt: "$", Command: command, Shown: "...\n"}
}

// followMonitoring follows docs/monitoring.md on a machine whose store is on a tmpfs of 4 GiB.
func followMonitoring(m *machine) {
	// Sizes, percentages and the timestamps of Prometheus may differ from the page.
	r := m.reader().Vary(`[\d.]+ [KMG]iB`, `\d+ %`, `@\[[\d.]+\]`)
	r.Follow("monitoring.md", "Check the health of the store")

	// Make the disk nearly full, so that the status has a problem to show.
	m.Run("mount -o remount,size=$(($(df -k --output=used /var/lib/ostor | tail -1) + 100000))k /var/lib/ostor",
		"fallocate -l 93000K /var/lib/ostor/ballast")
	r.MayFail("ostor status").Follow("monitoring.md", "Act on a problem")
	// The exit code 1 of ostor status is accepted while the disk is full. With room again, the
	// command must succeed.
	m.Run("ostor status || [ $? = 1 ]", "rm /var/lib/ostor/ballast", "mount -o remount,size=4G /var/lib/ostor",
		"ostor status")

	// The machine cannot download packages, so it gets Prometheus's programs and unit from the
	// system that runs the test.
	r.Fill("apt-get install -y prometheus", `mv /prometheus /promtool /usr/bin/
		mv /prometheus.service /etc/systemd/system/; useradd --system prometheus
		install -d -o prometheus /var/lib/prometheus; mkdir /etc/prometheus; touch /etc/default/prometheus`)
	blocks := transcript.Read(m.t, "monitoring.md", "Get alerts from Prometheus")
	r.Type(blocks[0]...)
	r.Type(blocks[1]...)
	// The third block shows what Prometheus has collected, which takes a moment.
	r.Await(blocks[2]...)
	contains(m.t, m.Run("promtool query instant http://127.0.0.1:9090 ostor_status_problems"), `state="down"} => 0`)
	m.Run("systemctl stop prometheus", "ls /usr/share/ostor/monitoring/dashboards/overview.json")

	r.Follow("monitoring.md", "Read the log")
}

// asOnOldStore changes the manual's `ostor trace` command that is given in trace. The changed
// command drops the remark that the access log does not reach back far enough. The manual has no
// such remark, because it shows a store that has run for more than an hour.
func asOnOldStore(r *transcript.Reader, trace string) *transcript.Reader {
	return r.Fill(trace, trace+" 2>&1 | sed '/^The access log of .* reaches back only to/d'")
}

// followDenied follows docs/denied.md, in which the user web is refused an upload: first because no
// policy allows it, and then because a bucket policy denies it.
func followDenied(m *machine, r *transcript.Reader) {
	// The trace must print what the manual shows, although this store has only just started.
	asOnOldStore(r, "ostor trace --failed --since 1h --bucket photos")
	r.MayFail("aws s3 cp").Follow("denied.md", "Find the cause")

	// Each block is a list of the page's commands with their output. Await repeats a block until
	// its output is as the page shows.
	blocks := transcript.Read(m.t, "denied.md", "No policy allows it")
	r.MayFail("query-policy").Type(blocks[0]...)
	r.Type(blocks[1]...)
	r.Await(blocks[2]...)
	contains(m.t, m.Run("ostor admin query-policy --who web"), "s3:PutObject")
	contains(m.t, m.Run("ostor user explain web GetObject s3://photos/beach.jpg"), "allowed")

	r.Type(onPC(`aws --profile admin s3api put-bucket-policy --bucket photos --policy '{"Statement":[{"Sid":"NoRaw",` +
		`"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::photos/raw/*"}]}'`))
	blocks = transcript.Read(m.t, "denied.md", "A statement denies it")
	r.Await(blocks[0]...)
	r.Type(blocks[1]...)
	// The page tells the reader to edit the policy by hand. sed does that here.
	r.Type(onPC("sed -i s/PutObject/DeleteObject/ policy.json"), blocks[2][0])
	r.Await(blocks[2][1])
}

// followSlow follows docs/slow.md. It causes the two problems that the page shows: a download that
// a bandwidth limit slows down, and a user who sends many requests.
func followSlow(m *machine, r *transcript.Reader) {
	r.Type(onPC(`head -c 5000000 /dev/zero >film.mp4; aws s3 cp film.mp4 s3://photos/`))
	// Restart the store, so that the limit applies at once. Also delete the access log, because on
	// a busy machine it may already list other slow requests.
	m.Run("ostor bucket limits photos --download 1MB/s",
		"systemctl stop ostor", "rm /var/log/ostor/access.log", "systemctl start ostor")
	const get = `curl -fs -o /dev/null --aws-sigv4 aws:amz:us-east-1:s3 -u web:secret-of-web ` +
		`-H x-amz-content-sha256:UNSIGNED-PAYLOAD `
	r.Type(onPC(get + "http://127.0.0.1:9000/photos/film.mp4"))
	r.Follow("slow.md", "Rule out a fault")
	// On a busy machine, the trace may list further causes of the delay after the bandwidth limit,
	// so allow for them.
	asOnOldStore(m.reader(), "ostor trace --slow --since 1h").Vary(`of 1MB/s(?:, .*)?`).
		Await(transcript.Read(m.t, "slow.md", "See where the time goes")[0]...)
	r.Follow("slow.md", "Raise a limit")

	// Let the user web send requests in the background, until this function returns.
	pid := r.Type(onPC(get + "'http://127.0.0.1:9000/photos/beach.jpg?n=[1-1000000]' --rate 400/s >&- 2>&- & echo $!"))
	defer r.Type(onPC("kill " + strings.TrimSpace(pid)))
	blocks := transcript.Read(m.t, "slow.md", "Find who causes the load")
	m.reader().Vary(`web [1-9][\d.,]* 0 [\d.]+(?: \w+)?`).Await(blocks[0]...)
	r.Type(blocks[1]...)
	r.Await(blocks[2]...)
}
