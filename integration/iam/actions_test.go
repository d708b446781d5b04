package iam

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/internal/iam/awsapi"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/manualtest"
)

// actions is the file that lists each IAM action at least once, as script lines without a caller. A
// run of all its lines leaves the account as it was.
const actions = "testdata/actions.list"

var (
	// expectation matches the end of a script line, which says what the reply must be.
	expectation = regexp.MustCompile(` (->|=|>) .*`)
	// makesEntity matches the actions that would succeed in any account, because they need no
	// existing entity.
	makesEntity = regexp.MustCompile(`^Create(User|Group|Role|Policy|OpenIDConnectProvider)$`)
	// isRead matches the actions for which the test expects no record in the audit log.
	isRead = regexp.MustCompile(`^(Get|List|DeleteLoginProfile)`)
)

// TestEveryAction checks the rights for each IAM action. A user who is allowed only that action
// succeeds, and a change appears in the audit log. A user who is allowed all other actions is
// refused. Other accounts learn nothing about the entities.
func TestEveryAction(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	// A quick run tries only one of the three accounts as the owner.
	try := longtest.Sample(t, 3)
	for _, owner := range customers {
		if !try() {
			continue
		}

		// The user "clerk" sends the requests. Before each one, the owner replaces the clerk's
		// policy.
		s.values["owner"] = s.values[owner]
		s.run(owner+" CreateUser UserName=clerk > clerk", owner+" CreateAccessKey UserName=clerk > clerk")
		setPolicy := owner + " PutUserPolicy UserName=clerk PolicyName=p PolicyDocument="
		for _, line := range linesOf(t, actions) {
			if line[0] == '[' {
				continue // This is the heading of a topic.
			}
			// A line has a request, and may end with the expected reply. Cut that expectation off.
			request := expectation.ReplaceAllString(line, "")
			action := strings.Fields(line)[0]

			// Another account must not find the owner's entities. An action without arguments
			// succeeds, but must show none of these entities.
			for _, other := range customers {
				switch {
				// Skip the owner, and the actions that need no existing entity, such as CreateUser.
				case other == owner || makesEntity.MatchString(action):
				case request == action:
					// Each "!" marks a text that the reply must not contain. The first text is the
					// id of the owner's account. The second is "thing", the name that the owner's
					// entities have in testdata/actions.list.
					s.run(other + " " + request + " = !$owner !thing<")
				default:
					s.run(other + " " + request + " -> NoSuchEntity")
				}
			}

			// The request fails without a signature, and with the right to all other actions. It
			// succeeds with the right to this action alone. In a script line, "->" precedes the
			// expected error, "=" precedes texts that the reply must contain, and "<<...>>" stands
			// for a policy.
			s.run("anonymous "+request+" -> MissingAuthenticationToken",
				setPolicy+"<<Allow !iam:"+action+" *>>", "clerk "+request+" -> AccessDenied = iam:"+action,
				setPolicy+"<<Allow iam:"+action+" *>>", "clerk "+line)

			// After a change, the newest audit record must name the action and the user "clerk". It
			// must contain neither "secret" nor "Secret", which "!ecret" checks.
			if !isRead.MatchString(action) {
				s.run(`operator GET /audit?limit=1 = "iam:` + action + `" "done" "user":"$clerk" !ecret`)
			}
		}
	}
}

// TestManualActions checks that the list which TestEveryAction runs has all actions that ostor
// serves, and that the table in the manual lists the same actions.
func TestManualActions(t *testing.T) {
	t.Parallel()

	// Group the actions by the topics of the list, whose headings are in square brackets.
	var topics, all []string
	byTopic := map[string][]string{}
	topic := ""
	for _, line := range linesOf(t, actions) {
		if action := strings.Fields(line)[0]; line[0] == '[' {
			topic = strings.Trim(line, "[]")
			if byTopic[topic] == nil {
				topics = append(topics, topic)
			}
		} else if !slices.Contains(all, action) {
			all = append(all, action)
			byTopic[topic] = append(byTopic[topic], action)
		}
	}
	slices.Sort(all)
	if !slices.Equal(all, awsapi.Actions()) {
		t.Errorf("tested:\n%s\nserved:\n%s", all, awsapi.Actions())
	}
	rows := [][]string{{"about", "actions"}}
	for _, topic := range topics {
		slices.Sort(byTopic[topic])
		rows = append(rows, []string{topic, strings.Join(byTopic[topic], ", ")})
	}
	manualtest.Table(t, "../../docs/reference/iam.md", "iam-actions", rows)
}
