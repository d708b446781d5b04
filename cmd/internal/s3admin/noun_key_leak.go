package s3admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// keyPath returns the path of the management API for an access key of the user w.
func keyPath(w admin.Who, key string) string {
	return "/users/" + w.ID + "/keys/" + url.PathEscape(key)
}

// explainOldEndpoint replaces the error for a missing route with the advice that the endpoint runs
// an older release. Use it only after the endpoint has answered another request, which shows that
// it is ostor.
func explainOldEndpoint(err error) error {
	if admin.LacksRoute(err) {
		return fault.New(fault.NotSupported, "the endpoint runs a release before 0.6.0, which cannot do this: run the "+
			"command on a host with the store's directory")
	}
	return err
}

func keyDisable(open opener) *cobra.Command {
	v := newVerb(open, "disable KEY", "stop an access key, but keep it",
		`disable stops an access key on all gateways within five seconds. Its temporary keys, presigned URLs,
upload forms, share links and sessions of the console stop too. The customer cannot enable the key
again, not even with another key of the account.

Other keys go on working, also those that this key has made. ostor key leftovers finds them.`,
		"ostor key disable "+exampleKey)
	const disable = true
	return v.do(func(ctx context.Context, c *client) error { return v.switchKey(ctx, c, disable) })
}

func keyEnable(open opener) *cobra.Command {
	v := newVerb(open, "enable KEY", "let a disabled access key work again",
		`enable lets an access key work again, whether the operator or the customer has switched it off.
Presigned URLs, upload forms and share links that it has signed work again too, until they expire.
Its earlier temporary keys and sessions of the console stay invalid.

Never enable a key that has leaked. Use ostor key replace.`,
		"ostor key enable "+exampleKey)
	const disable = false
	return v.do(func(ctx context.Context, c *client) error { return v.switchKey(ctx, c, disable) })
}

// switchKey disables or enables the access key in the verb's argument. After enabling it, it warns
// if the key still does not work.
func (v *verb) switchKey(ctx context.Context, c *client, disable bool) error {
	key := v.names[0]
	w, err := findKeyOwner(ctx, c, key)
	if err != nil {
		return err
	}
	if _, err := call[struct{}](ctx, c, "PATCH", keyPath(w, key), admin.KeyState{Disabled: disable}); err != nil {
		return explainOldEndpoint(err)
	}
	if err := v.done("key", key, admin.StateName(disable)); err != nil || disable {
		return err
	}
	return v.warnIfRefused(ctx, c, key)
}

// warnIfRefused prints why a key that was just enabled or created still does not work, for example
// because its user is disabled.
func (v *verb) warnIfRefused(ctx context.Context, c *client, key string) error {
	noSecrets := func(*client) (bool, error) { return false, nil }
	k, err := readKey(ctx, c, key, noSecrets)
	if err != nil || k.Refused == "" {
		return err
	}
	_, err = fmt.Fprintf(v.ErrOrStderr(), "The key does not work yet, because %s.\n", escape.Line(k.Refused))
	return err
}

func keyReplace(open opener) *cobra.Command {
	v := newVerb(open, "replace KEY", "end an access key, and give its holder a new one",
		`replace ends an access key and makes a new one in one step, so it also works if the holder has two
keys. The new key has the same holder, key set, policy and expiry. Clients with the old key are
refused until they get the new one. To avoid that, use ostor key create and then ostor key delete.

The old key is deleted. A key that ostor has not generated stays as a disabled key if there is room,
so that the setting root-user or ostor apply does not bring it back.`,
		"ostor key replace "+exampleKey, "ostor key replace "+exampleKey+" --expires 90d")
	expires := v.expiresFlag()
	return v.do(func(ctx context.Context, c *client) error {
		const noImportedKey = "" // ostor generates the new key
		n, err := v.newKey(noImportedKey, *expires)
		if err != nil {
			return err
		}
		old := v.names[0]
		w, err := findKeyOwner(ctx, c, old)
		if err != nil {
			return err
		}
		// Without --expires, the new key keeps the old expiry. A value such as "never" makes the
		// key permanent.
		r := admin.KeyReissue{Expires: n.Expires, Permanent: *expires != "" && n.Expires == nil}
		k, err := call[admin.Key](ctx, c, "POST", keyPath(w, old)+"/reissue", r)
		if err != nil {
			return explainOldEndpoint(err)
		}
		if err := v.printNew(w, &k); err != nil {
			return err
		}
		if !account.IsGenerated(old) {
			_, _ = fmt.Fprintln(v.ErrOrStderr(), "If root-user or a file for ostor apply has the old key, remove it "+
				"there before the next start or apply.")
		}
		// Ignore an error of this last check. If the old key has signed this command's requests,
		// all further requests fail.
		_ = v.warnIfRefused(ctx, c, k.AccessKey)
		return nil
	})
}

// errNoKeyOwner returns the error for an access key that nobody has. If the audit log knows the
// key, the error says whose it was, and who has created and deleted it.
func errNoKeyOwner(ctx context.Context, c *client, key string) error {
	h, err := call[admin.KeyHistory](ctx, c, "GET", "/keys/"+url.PathEscape(key)+"/history", nil)
	hasHistory := err == nil && (h.Created != nil || h.Deleted != nil)
	switch {
	case strings.HasPrefix(key, account.TemporaryPrefix) && !hasHistory:
		return fault.New(fault.NotFound, "nobody has the access key %q: a temporary key ends with the key that it "+
			"stems from, which ostor trace --since 2d --access-key %s shows", key, cli.Quote(key))
	case errors.Is(err, context.Canceled):
		return err
	case err != nil:
		return fault.New(fault.NotFound, "nobody has the access key %q: see ostor key list", key)
	}
	text := fmt.Sprintf("nobody has the access key %q any more.", key)
	if h.Holder != nil {
		text += " It belonged to " + h.Holder.String() + "."
	}
	if h.Created != nil {
		text += " It was created " + eventText(h.Created) + "."
	}
	if h.Deleted != nil {
		text += " It was deleted " + eventText(h.Deleted) + "."
	}
	return fault.New(fault.NotFound, "%s To see what it did: ostor audit --access-key %s", escape.Line(text),
		cli.Quote(key))
}

// eventText says when and by whom an access key was created or deleted.
func eventText(e *admin.KeyEvent) string {
	text := "at " + timeText(&e.Time) + " by " + e.By
	if e.AccessKey != "" {
		text += ", with " + signerText(e)
	}
	return text
}

// signerText names the access key that has signed the request of an event.
func signerText(e *admin.KeyEvent) string {
	if e.ParentKey != "" {
		return "a temporary key of " + e.ParentKey
	}
	return "the key " + e.AccessKey
}

// lastUses returns the time of the last use of each access key. It returns nil if the endpoint runs
// an older release that cannot list these times.
func lastUses(ctx context.Context, c *client) (map[string]time.Time, error) {
	all := map[string]time.Time{}
	err := eachPage(ctx, c, "/key-uses", url.Values{}, func(page *admin.KeyUsePage) (string, error) {
		maps.Copy(all, page.LastUsed)
		return page.Next, nil
	})
	if admin.LacksRoute(err) {
		return nil, nil
	}
	return all, err
}
