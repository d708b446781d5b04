package awsapi

import (
	"cmp"

	"ostor/internal/iam/entity"
)

const active, inactive = "Active", "Inactive"

func showKey(user *entity.Entity, k entity.Key) Element {
	status := active
	if k.Inactive || k.Locked {
		status = inactive
	}
	return fields(text("UserName", user.Name), text("AccessKeyId", k.AccessKey), text("Status", status),
		date("CreateDate", k.Created))
}

func createKey(c *call) error {
	return c.about(c.refOrCaller(), func(e *entity.Entity) error {
		k, err := c.CreateKey(e.Ref().Name, entity.Key{})
		if err != nil {
			return err
		}
		return c.reply(fields(append(showKey(e, k).Children, text("SecretAccessKey", k.Secret))...).named("AccessKey"))
	})
}

func updateKey(c *call) error {
	c.required("Status") // c.choice alone would accept a missing Status
	off := c.choice("Status", active, inactive) == inactive
	return c.UpdateKey(c.refOrCaller().Name, c.required("AccessKeyId"), func(k *entity.Key) {
		k.Inactive = off
		// Activating a key also lifts the operator's lock. Only the operator gets here with a
		// locked key.
		k.Locked = k.Locked && off
	})
}

func deleteKey(c *call) error { return c.DeleteKey(c.refOrCaller().Name, c.required("AccessKeyId")) }

// listKeys lists the access keys of a user. It includes application keys, so that nobody misses one
// when a user must lose access.
func listKeys(c *call) error {
	e, err := c.Keys(c.refOrCaller().Name)
	if err != nil {
		return err
	}
	// The sort key puts the oldest key first.
	byAge := func(k entity.Key) string { return k.Created.Format("20060102150405.000") + k.AccessKey }
	return replyPage(c, "AccessKeyMetadata", e.Keys, byAge, func(k entity.Key) Element { return showKey(e, k) })
}

func getLastUse(c *call) error {
	accessKey := c.required("AccessKeyId")
	e, err := c.KeyOwner(c.action, accessKey)
	if err != nil {
		return err
	}
	// KeyOwner has found the user by this key, so the user has the key.
	k, _ := e.Key(accessKey)
	last, err := c.LastUse(k)
	if err != nil {
		return err
	}

	// Only the time of the last use is stored, so the service and the region are always the same.
	use := fields(text("ServiceName", "N/A"), text("Region", "N/A"))
	if !last.IsZero() {
		use = fields(text("ServiceName", "s3"), text("Region", cmp.Or(c.region, "us-east-1")),
			date("LastUsedDate", last))
	}
	return c.reply(text("UserName", e.Name), use.named("AccessKeyLastUsed"))
}
