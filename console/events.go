package console

import (
	"slices"
	"strings"

	"ostor/gateway/admin"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
)

// targetsPage lists the targets to which buckets can send event notifications.
type targetsPage struct{ Targets []targetRow }

type targetRow struct {
	admin.Target
	For []string // the accounts that may use the target; empty = all
}

func (req *request) listTargets() error {
	var list admin.TargetList
	if err := req.manage("GET", "/targets", nil, &list); err != nil {
		return err
	}
	p := &targetsPage{}
	names := fullNames{}
	for _, t := range list.Targets {
		row := targetRow{Target: t}
		for _, id := range t.Users {
			row.For = append(row.For, names.ofID(req, id))
		}
		p.Targets = append(p.Targets, row)
	}
	return req.show("targets", "events", "Events", p)
}

// changeTargets adds, tests or removes a target.
func (req *request) changeTargets() error {
	if err := req.readForm(); err != nil {
		return err
	}
	form := req.r.PostForm
	name := strings.TrimSpace(form.Get("name"))
	path := "/targets/" + s3client.Segment(name)
	var text string
	var err error
	switch form.Get("do") {
	case "add":
		n := admin.NewTarget{URL: strings.TrimSpace(form.Get("url")), Secret: form.Get("secret")}
		// The field "users" has the e-mail addresses of the accounts that may use the target.
		for email := range strings.FieldsFuncSeq(form.Get("users"), func(r rune) bool { return r == ',' || r == ' ' }) {
			id, err := req.userOf(email)
			if err != nil {
				return err
			}
			n.Users = append(n.Users, id)
		}
		text = "Target " + name + " saved. Send a test event to see that it works."
		err = req.manage("PUT", path, n, nil)
	case "test":
		text = name + " received a test event."
		err = req.manage("POST", path+"/test", nil, nil)
	case "remove":
		text = "Target " + name + " removed."
		err = req.manage("DELETE", path, nil, nil)
	default:
		return errOldPage
	}
	if err != nil {
		return err
	}
	return req.done("./admin/events", text)
}

// userOf returns the id of the user with this email address.
func (req *request) userOf(email string) (string, error) {
	var users admin.UserPage
	if err := req.manage("GET", withParams("/users", "email", email), nil, &users); err != nil {
		return "", err
	}
	if len(users.Users) == 0 {
		return "", invalid("This account does not exist", "There is no account "+email+".")
	}
	return users.Users[0].ID, nil
}

// targetARN is the prefix that turns the name of an event target into its ARN.
const targetARN = "arn:aws:sns:::"

// events are the S3 event types that the page offers, each with its description.
var events = []struct{ Event, Text string }{
	{"s3:ObjectCreated:*", "created or replaced"},
	{"s3:ObjectRemoved:*", "deleted"},
	{"s3:LifecycleExpiration:*", "deleted by a lifecycle rule"},
}

func (req *request) notifications() (s3api.Notifications, error) {
	return req.s3().Notifications(req.bucket()).Get(req.r.Context())
}

// readEvents fills in the bucket's notification rules. An operator also gets the names of the
// targets to choose from.
func (req *request) readEvents(p *settingsPage) error {
	c, err := req.notifications()
	if err != nil {
		return err
	}
	p.Events = describeEvents(c)
	if req.may(adminpolicy.ListEventTargets) {
		var list admin.TargetList
		if err := req.manage("GET", "/targets", nil, &list); err != nil {
			return err
		}
		for _, t := range list.Targets {
			p.Targets = append(p.Targets, t.Name)
		}
	}
	return nil
}

// describeEvents says which events go to which target.
func describeEvents(c s3api.Notifications) (all []rule) {
	for i := range c.Topics {
		t := &c.Topics[i]

		// Use the description of each event type that has one, and otherwise its name.
		var what []string
		for _, text := range t.Events {
			for _, known := range events {
				if known.Event == text {
					text = known.Text
				}
			}
			what = append(what, text)
		}
		text := "Notified of objects that were " + strings.Join(what, ", ")
		if t.Filter != nil {
			for _, f := range t.Filter.Rules {
				end := " and end with "
				if strings.EqualFold(f.Name, "prefix") {
					end = " and begin with "
				}
				text += end + f.Value
			}
		}
		all = append(all, rule{strings.TrimPrefix(t.ARN, targetARN), []string{text + "."}})
	}
	return all
}

// addEvents adds the notification rule that the form describes. It returns the notice to show on
// success.
func (req *request) addEvents(bucket string) (string, error) {
	c, err := req.notifications()
	if err != nil {
		return "", err
	}
	target := strings.TrimSpace(req.r.PostForm.Get("target"))
	if !strings.HasPrefix(target, "arn:") {
		target = targetARN + target
	}
	t := s3api.Topic{ARN: target, Events: req.r.PostForm["event"]}
	if len(t.Events) == 0 {
		return "", invalid("No event is selected", "Select the events to send to the target.")
	}
	var rules []s3api.FilterRule
	for _, name := range []string{"prefix", "suffix"} {
		if value := req.r.PostForm.Get(name); value != "" {
			rules = append(rules, s3api.FilterRule{Name: name, Value: value})
		}
	}
	if len(rules) > 0 {
		t.Filter = &s3api.KeyFilter{Rules: rules}
	}
	c.Topics = append(c.Topics, t)
	return "Notification rule added.", req.s3().Notifications(bucket).Put(req.r.Context(), c)
}

// removeEvents removes the notification rule that the form names. It returns the notice to show on
// success.
func (req *request) removeEvents(bucket string) (string, error) {
	c, err := req.notifications()
	if err != nil {
		return "", err
	}
	i, err := req.position(describeEvents(c))
	if err != nil {
		return "", err
	}
	c.Topics = slices.Delete(c.Topics, i, i+1)
	return "Notification rule removed.", req.s3().Notifications(bucket).Put(req.r.Context(), c)
}
