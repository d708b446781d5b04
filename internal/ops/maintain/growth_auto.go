package maintain

import (
	"context"
	"log/slog"
	"time"

	"ostor/discovery"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// GrowEvery is the time between two calls of [Grower.Step].
const GrowEvery = 10 * time.Minute

// Grower adds object servers to a storage class when the present servers are large. Each object
// server has a Grower, but only the Grower of the first server of a class acts. That server has one
// owner, so only one host adds servers. While the first server is small, its Grower asks no other
// server for its size: the first is the oldest, so it has at least as many bytes as the others.
type Grower struct {
	FS       fsbackend.FS
	Topology *discovery.Topology
	Self     cluster.ServiceID // the object server of this process
	Log      *slog.Logger
	// Size returns how many bytes of objects an object server has.
	Size func(context.Context, cluster.ServiceID) (int64, error)
	// Attributes prepares the attributes that tell the file system how to store the directories of
	// the new servers. text is their written form.
	Attributes func(ctx context.Context, text string) (discovery.Attributes, error)
	// Client connects to the configuration service. It returns nil if this host has not joined the
	// cluster.
	Client func(*configuration.State) (*cfgd.Client, error)

	unregistered bool // the configuration does not have the new servers yet
}

// Step adds the object servers that are needed, and registers them in the configuration. After an
// error, the next step does what is left.
func (g *Grower) Step(ctx context.Context) error {
	added, err := g.grow(ctx)
	if len(added) > 0 {
		g.unregistered = true
		g.Log.Info("added object servers, because the others are large", logkey.Count, len(added))
	}
	if err == nil && g.unregistered {
		err = g.addToConfiguration(ctx, g.Topology.Volume().ID)
		g.unregistered = err != nil
	}
	return err
}

// grow adds object servers if Self is the first one of its storage class, and the servers of
// the class are large.
func (g *Grower) grow(ctx context.Context) (added []cluster.ServiceID, err error) {
	v := g.Topology.Volume()
	settings := g.Topology.Settings()
	class, servers, _ := v.ClassOf(g.Self)
	if len(servers) == 0 || servers[0] != g.Self || !settings.On(discovery.SettingGrow) {
		return nil, nil
	}

	// Add up the sizes of all servers of the class. Skip that while the size of Self is within the
	// limit.
	limit := int64(settings.Number(discovery.SettingMaxSize)) * 1e9 // The setting is in GB.
	total, err := g.Size(ctx, g.Self)
	if err != nil || total <= limit {
		return nil, err
	}
	for _, id := range servers[1:] {
		n, err := g.Size(ctx, id)
		if fault.KindOf(err) == fault.Unavailable {
			// A server that does not answer may have just been added, so do not add further servers
			// yet.
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		total += n
	}

	// Add the servers, unless somebody has changed the class since its sizes were read.
	n := serversToAdd(total, limit, len(servers), settings.Number(discovery.SettingMaxCount),
		settings.Number(discovery.SettingGrowAtOnce))
	if n == 0 {
		return nil, nil
	}
	_, added, err = discovery.AddServices(g.FS, v.ID, discovery.Growth{Objects: n, Class: class,
		Attributes: func(text string) (discovery.Attributes, error) { return g.Attributes(ctx, text) },
		Allow: func(now *discovery.Volume) error {
			if len(now.Class(class)) != len(v.Class(class)) || len(now.Leaving) != len(v.Leaving) {
				return fault.New(fault.Busy, "somebody else has just changed storage class %d", class)
			}
			return nil
		}})
	return added, err
}

// serversToAdd returns how many more object servers a storage class needs, so that its total bytes
// come to at most limit for each server. The class may have maxCount servers in all, and gets at
// most atOnce in one step.
func serversToAdd(total, limit int64, have, maxCount, atOnce int) int {
	needed := int((total + limit - 1) / limit)
	return max(0, min(needed-have, maxCount-have, atOnce))
}

// addToConfiguration adds the services of a volume to the configuration of the cluster, if there is
// one.
func (g *Grower) addToConfiguration(ctx context.Context, volume cluster.ServiceID) error {
	s, err := discovery.LoadConfiguration(g.FS)
	if fault.KindOf(err) == fault.NotFound {
		return nil
	}
	if err != nil {
		return err
	}
	v, err := discovery.LoadVolume(g.FS, volume)
	if err != nil {
		return err
	}
	c, err := g.Client(s)
	// The client is nil if this host has not joined the cluster.
	if err != nil || c == nil {
		return err
	}

	// Change the configuration, and publish the result on the mount, where the agents read it.
	after, err := c.Change(ctx, &configuration.Change{ExtendVolume: &configuration.Extension{Volume: volume,
		Services: append(v.Objects(), v.Names...)}})
	if err == nil {
		_, err = discovery.PublishConfiguration(g.FS, after)
	}
	return err
}
