// Package lease decides which process owns a service. At most one owner at a time may reply,
// whatever the locks and clocks of the mount do.
//
// Every owner has a generation, a number that it gets by creating the file gen/<g>.claim below the
// service's directory exclusively. The owner with the highest number counts, and no number counts
// twice. A file is written only by the generation that created it, by the next generation under
// rule 5, or by a later generation under rule 8.
//
// # Rules
//
// In these rules, g is the generation of an owner, and N is the unit of all times ([Profile]).
// Comments in this package refer to the rules by number. The randomised model in integration/model
// checks rules 1 to 7, 9, 10 and 15 to 18. It also breaks each of them on purpose and shows what
// goes wrong.
//
//  1. Every 2N, an owner renews its lease: it notes the time t0 and lists gen/. If there is any
//     claim above g, its ownership ends. Otherwise its deadline becomes t0 + 8N. A passed deadline
//     ends the ownership too, unless [Options.MayLapse] is set. Then rules 9 to 11 apply.
//
//     Why from t0: a listing can take long. Suppose that a new claim appears just after the names
//     were read, and that the listing returns 6N later. A deadline that counted from its end would
//     be 14N after that claim, but the new owner replies after 9.4N.
//
//  2. A new owner waits until no older owner can reply. It needs no wait if there is proof that
//     every generation from the newest one with a durable manifest up to g-1 has ended. Each of
//     them needs its own proof. Otherwise the wait is 8N*1.05 + N after its own claim became
//     durable, on its own clock. For this, N is the largest one of these generations and its own.
//
//     Why each of them: generation 1 hangs, generation 2 claims the service, waits, and is killed.
//     The end of generation 2 says nothing about generation 1, which may wake up before its
//     deadline and reply. Generations before the manifest need no proof, because the owner that
//     wrote the manifest has waited for them.
//
//     Why after the claim: until it appears, the older owner can renew its lease once more.
//
//     Why the largest N: hosts may have different profiles, and each owner computes its deadline
//     with its own N. Every claim records that N. A claim that cannot be read counts as one of the
//     slowest profile ([Profile.Slowest]), because its owner may be alive and have that profile.
//
//  3. A proof (a release or a proven exit) contains the nonce of the claim that it belongs to. An
//     unreadable claim counts as taken, and there is no proof for it.
//
//     Why a nonce: a power cut of the storage can remove a claim that was not synced yet. Then
//     another process can create the same name. Without the nonce, the end of the first process
//     would look like the end of the second one.
//
//  4. The boots of a host are numbered. A boot proves that a process has ended only if its number
//     is higher than the one in the claim.
//
//     Why higher: another host may see an old listing with boot 1 only, while the owner runs in
//     boot 2. If any other number were proof, this owner would count as dead while it replies. For
//     the same reason the numbers go on when the boots of a host were deleted.
//
//     A kernel without a boot id belongs to a sandbox such as gVisor. Other sandboxes do not see
//     its locks. So only a release proves the end of a process there, or to a process there.
//
//  5. An owner inherits the files of generation g-1, which means that it continues to write them,
//     only if g-1 is the last claim before its own, g-1 itself has the newest manifest and left a
//     release, and both are on the same host. A proven exit, a later boot, or a release on another
//     host only shorten the wait.
//
//     Why only after a release: the storage may still perform writes of a killed process after its
//     end. They could overwrite what the next owner has written to the same place.
//
//     Why only after the last claim: suppose that generation 2 inherits the files of generation 1
//     and is killed. The release of generation 1 still exists, but it says nothing about the writes
//     of generation 2.
//
//     Why only on the same host: another host may have old bytes of these files in its cache. It
//     would continue from an old state.
//
//     With [Options.NewFiles], an owner inherits nothing.
//
//  6. An owner writes a release only when all I/O that it issued has returned without an error, and
//     when it has stopped replying. After an I/O error it writes none.
//
//     Why: the next owner may write to the same files at once. A write that is still on its way
//     could overwrite its data.
//
//     An owner whose start is stopped or fails leaves a release too ([Lease.Abandon]). Before its
//     manifest it has written nothing, so even a failed read does not matter. Such a release says
//     nothing about older owners, which need their own proofs (rule 2).
//
//  7. An owner calls [Lease.Check] after its data is durable and before every reply, also if it
//     replies from memory. It does the same before every destructive step, such as the reuse of a
//     block.
//
//     Why: a host can freeze at any moment. Meanwhile another host takes the service over, and a
//     client replaces an object. Without the check, the first host would wake up and return the old
//     object.
//
//  8. On a local file system that is full, a process resumes the newest generation instead of
//     claiming the next one, if all owners since the newest valid manifest ran on this host and
//     have ended. It locks the claim and its host-local file, removes the release, and writes its
//     boot into the claim. Then it renews the lease. It continues the files of that manifest, also
//     after a kill.
//
//     Why: a new generation needs new files, so a full disk would allow only so many starts.
//
//     Why only on a local file system: there the kernel has finished all writes of a process before
//     it releases its locks, so the late writes that rule 5 guards against cannot happen.
//
//     Why in this order: another process looks for proofs only after it has made its claim. So
//     either it finds no proof and waits, or the renewal of the resuming process finds that claim.
//
//  9. Past its deadline a lease has lapsed. Check waits, so the owner replies to nothing and
//     destroys nothing. It renews at once. It goes on when a renewal has given it a deadline that
//     has not passed, and ends when one finds a higher claim.
//
//     Why that is safe after any time: a listing shows every claim that was durable at t0. The
//     owner of a claim that becomes durable later waits beyond t0 + 8N, and seals nothing before
//     that. No proof shortens its wait, because this process runs. So the files are as this owner
//     left them, and its writes that were under way are as good as any others.
//
//     Why not simply after any renewal: a renewal that began before a pause has only seen the
//     claims of that time.
//
//  10. A renewal that begins during a lapse does two things before it lists. It reads its claim
//     past the cache: the content must be what it wrote, and the file the one that it has open.
//     Then it creates and removes a name in gen/, and syncs the directory.
//
//     Why the claim: during a pause of days an operator may take the service for stopped, and put
//     a new directory or a copy in its place. The listing can look the same, but the owner would
//     acknowledge writes to files that nobody opens again.
//
//     Why the name: while a machine sleeps, the timers of its mount stop. Afterwards the mount
//     would answer from a cache that seems only a moment old.
//
//  11. A lease that has lapsed ends when its renewals have returned errors for 6N, or 2N after
//     [Lease.Hurry].
//
//     Why: a mount that hangs may come back, but one that answers with errors has usually lost its
//     client. Only a new process gets the new mount. And a process that is told to stop must end.
//
//  12. An owner with a durable manifest removes the claims and releases before the manifest that it
//     started from, the oldest first. On a shared file system it first waits as long as rule 2
//     demands for the slowest profile. On a local one it does not wait, and there each renewal
//     looks for its own claim after its listing. On CephFS it also waits until its release, unless
//     very many claims have piled up.
//
//     Why that is safe: a process that has slept may create a removed claim again. But its first
//     renewal finds a higher one, because the highest claim is never removed.
//
//     Why the wait, or the second look-up: a slow listing may miss both the claims that are made
//     and the claims that are removed while it runs. After the wait, such a listing is too old to
//     give a deadline. On a local file system, the lister notices the removals, because its own
//     claim is removed before any higher one.
//
//     Why the slowest profile: the lister may be an owner from before the manifest, whose N is in
//     none of the claims that rule 2 reads.
//
//     Why at the release on CephFS: a change of gen/ waits for any lost host that has listed it.
//     The renewals wait meanwhile, so a healthy owner would reply to nobody.
//
//  13. On a mount that may cache ([Options.MayCache]), each renewal creates and removes a name in
//     gen/ before it lists. It also looks up the claim of generation g+1 by its name.
//
//     Why both: most mounts drop their cached listing of a directory that they change. Others keep
//     it, but ask the server for a name that the listing lacks. A mount that does neither gives a
//     service two owners.
//
//  14. Before a process takes the service from another host whose owner may still be running, it
//     tests its own mount. It looks up a new name in gen/, and creates that name. A listing and a
//     second look-up must show the name, and the listing must have no newer generation. Where the
//     mount is known to cache listings ([Options.NoTakeover]), it takes nothing over.
//
//     Why before the claim: the claim would end an owner that works. Why this is no full proof: a
//     mount can show its own names at once, and still hide those of other hosts.
//
//  15. A short lease ([Options.Short]) has a second unit, L = 2N/15. Its owner replies only until
//     t0 + 8L, and writes L into its claim in place of N. So rule 2 makes a successor wait for
//     8L*1.05 + L, also a successor of an older release. A successor with a short lease counts L as
//     its own N there. The lease still lapses only at t0 + 8N. Between the two deadlines, Check
//     waits for an ordinary renewal.
//
//     Why that is safe: rule 2 needs only that the claim says for how long its owner replies. A
//     successor with a short lease still waits in full for a former owner with a long one.
//
//     Why the lapse stays at 8N: the renewal after a lapse writes to gen/ (rule 10). On CephFS that
//     write waits for any lost host that has listed the directory. Every hiccup of the mount could
//     then stop a healthy owner for a minute.
//
//  16. A short lease is renewed every 2N, and also when Check is called 4L or more after t0. A call
//     of Check that has waited for a renewal compares the time with the new deadline.
//
//     Why on demand: an idle owner replies to nobody, and so needs no valid lease. The first
//     request after a quiet time waits for one listing.
//
//     Why compare again: a listing that takes longer than 8L prevents a lapse, but a successor may
//     be serving when it returns.
//
//  17. If the machine has slept since the last renewal, the next renewal takes the steps of
//     rule 10. A sleep counts if it is longer than L plus a tenth of the time since the last
//     renewal.
//
//     Why: a successor can make its claim during a sleep that is too short for a lapse. The mount
//     could then answer from a cache that seems a moment old. That also holds for a long lease.
//
//  18. On CephFS, each renewal gets an answer from the metadata server before it lists
//     ([fsbackend.ConfirmSession]).
//
//     Why: a host that is cut off may be blocklisted, by a fence or by an operator. Other hosts can
//     then make a claim at once. The client of the first host does not learn that, and shows its
//     cached listing until its session times out. The owner would renew its lease from that cache.
//
// # Clocks
//
// A process measures time with a local clock that continues while the machine sleeps
// (CLOCK_BOOTTIME on Linux). Clocks of different hosts are never compared. Their rates may differ
// by less than 8 %. If a virtual machine is paused and its clock stops, its owner believes that its
// deadline has not passed, and two owners may reply until its next renewal. This package cannot
// prevent that.
//
// # Proven exits
//
// A process that makes a claim first locks a host-local file, whose name is the nonce of the claim.
// The kernel releases the lock when the process ends. So if the file exists and is not locked, the
// process has ended. A missing file proves nothing. Files are removed when no claimer can need
// them.
//
// # Goroutines
//
// Each lease has a goroutine that renews it. At first it has a second goroutine, which removes old
// files. Close waits for both. A timer notices a passed deadline when nobody calls Check. OnLost is
// called in a goroutine of its own. Lease.mu is the only lock. It is not held during I/O, or while
// Check waits. A renewal needs nothing from the callers of Check, so they may hold their own locks
// while they wait.
package lease
